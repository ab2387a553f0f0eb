# The name now leads to the new server. On the old one, a message has arrived, and Ann has removed
# another one.
echo '127.0.0.1 mail.clinic.example' > /etc/hosts
cd /var/vmail/clinic.example/ann/Maildir
rm */2.M2.old*
printf 'Subject: 4\n\nThey are gone.\n' > new/4.M4.old
chown mail:mail new/4.M4.old
