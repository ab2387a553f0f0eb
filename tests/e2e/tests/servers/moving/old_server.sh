# The old server of clinic.example: Dovecot, with three messages for Ann.
ip address add 192.0.2.7/32 dev lo
echo '192.0.2.7 mail.clinic.example' > /etc/hosts

cd /etc/dovecot
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -subj /CN=mail.clinic.example -addext subjectAltName=DNS:mail.clinic.example \
    -addext basicConstraints=critical,CA:FALSE \
    -keyout private/dovecot.key -out private/dovecot.pem 2> /dev/null
cat private/dovecot.pem >> /etc/ssl/certs/ca-certificates.crt

echo 'ann@clinic.example:{PLAIN}three blue trams' > people
cat > conf.d/auth-system.conf.ext << END
passdb {
  driver = passwd-file
  args = /etc/dovecot/people
}
userdb {
  driver = static
  args = uid=mail gid=mail home=/var/vmail/%d/%n
}
END
cat > conf.d/99-old-server.conf << END
log_path = /run/dovecot.log
mail_location = maildir:~/Maildir
first_valid_uid = 1
# No delays after wrong passwords.
auth_failure_delay = 0
service anvil {
  unix_listener anvil-auth-penalty {
    mode = 0
  }
}
END

mkdir -p /var/vmail/clinic.example/ann/Maildir/new
cd /var/vmail/clinic.example/ann/Maildir/new
for number in 1 2 3; do
    printf "Subject: $number\n\nThey are back.\n" > "$number.M$number.old"
done
chown -R mail:mail /var/vmail
dovecot > /dev/null 2>&1
# It returns before the daemon has written this file, by which doveadm finds it.
for attempt in $(seq 600); do
    [ -s /run/dovecot/master.pid ] && break
    sleep 0.1
done
[ -s /run/dovecot/master.pid ] || { cat /run/dovecot.log >&2; false; }
