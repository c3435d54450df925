#!/usr/bin/env bash
# Writes the stores that tls_identity.py reads. They are kept in the repository because the tests must run without Java.
#   java8.p12       The key and chain of CN=app, and a trusted entry for CN=Other CA, with Java 8's ciphers.
#   truststore.p12  A trusted entry for CN=Java CA, with the ciphers of Java 17.
#   sibling.pem     The key and certificate of CN=sibling. Like CN=app, it is from CN=Java CA.
# The password is "changeit". The keys protect nothing.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 36500)
"${new[@]}" -subj "/CN=Java CA" -keyout ca.key -out ca.pem
"${new[@]}" -subj "/CN=Other CA" -keyout other.key -out other.pem
for name in app sibling; do
    "${new[@]}" -subj "/CN=$name" -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -keyout $name.key -out $name.crt
done
openssl pkcs12 -export -name app -inkey app.key -in app.crt -certfile ca.pem -passout pass:changeit -out app.p12
java8=(keytool -J-Dkeystore.pkcs12.legacy -noprompt)
"${java8[@]}" -importcert -alias CARoot -file other.pem -keystore java8.p12 -storepass changeit
"${java8[@]}" -importkeystore -srckeystore app.p12 -srcstorepass changeit -destkeystore java8.p12 -deststorepass changeit
keytool -noprompt -importcert -alias CARoot -file ca.pem -keystore truststore.p12 -storepass changeit
cat sibling.key sibling.crt >sibling.pem
cp java8.p12 truststore.p12 sibling.pem "$here"
