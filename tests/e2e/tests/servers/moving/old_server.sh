# The machine of the old server of clinic.example, with three messages for Ann.
ip address add 192.0.2.7/32 dev lo
echo '192.0.2.7 mail.clinic.example' > /etc/hosts

cd /etc/dovecot
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -subj /CN=mail.clinic.example -addext subjectAltName=DNS:mail.clinic.example \
    -addext basicConstraints=critical,CA:FALSE \
    -keyout private/dovecot.key -out private/dovecot.pem 2> /dev/null
cat private/dovecot.pem >> /etc/ssl/certs/ca-certificates.crt

echo 'ann@clinic.example:{PLAIN}three blue trams' > people
: > conf.d/auth-system.conf.ext

mkdir -p /var/vmail/clinic.example/ann/Maildir/new
cd /var/vmail/clinic.example/ann/Maildir/new
for number in 1 2 3; do
    printf "Subject: $number\n\nThey are back.\n" > "$number.M$number.old"
done
chown -R mail:mail /var/vmail
