# Starts James as james.clinic.example. $james has its jars, and $sources is this folder.
echo '127.0.0.1 james.clinic.example' >> /etc/hosts
cat > /usr/local/bin/cqlsh << END
#!/bin/sh
HOME=/run PYTHONPATH='$james/python' exec python3 '$james/python/bin/cqlsh' "\$@"
END
chmod 755 /usr/local/bin/cqlsh

mkdir -p /run/james/conf
cd /run/james
openssl req -x509 -newkey rsa:2048 -nodes \
    -subj /CN=james.clinic.example -addext subjectAltName=DNS:james.clinic.example \
    -addext basicConstraints=critical,CA:FALSE \
    -keyout conf/key.pem -out conf/certificate.pem 2> /dev/null
cat conf/certificate.pem >> /etc/ssl/certs/ca-certificates.crt

setsid java -XX:TieredStopAtLevel=1 -Xmx512m -cp "$james/jars/*" "$sources/James.java" \
    . "$cassandra:9042" > log 2>&1 < /dev/null &
sleep 1
