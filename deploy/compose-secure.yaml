# Adds TLS, SCRAM and ACLs to the compose cluster. deploy/secure.sh creates the files that it mounts, and runs it.
x-environment: &environment
  STELED_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:SASL_SSL,OUTSIDE:SASL_SSL
  STELED_SSL_KEYSTORE_LOCATION: /etc/stele/node.crt
  STELED_SSL_KEY_LOCATION: /etc/stele/node.key
  STELED_SSL_TRUSTSTORE_LOCATION: /etc/stele/ca.pem
  STELED_SASL_CREDENTIALS_FILE: /etc/stele/credentials
  STELED_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  STELED_SUPER_USERS: User:node;User:admin
  STELED_HTTP_SSL_ENABLE: "true"
  STELE_PROFILE: /etc/stele/node.properties # for the health check
# The group that may read the credentials file.
x-groups: &groups ["${STELE_GROUP:?run deploy/secure.sh}"]

services:
  node1:
    environment: *environment
    group_add: *groups
    volumes: ["${STELE_SECRETS:?run deploy/secure.sh}/node1:/etc/stele:ro"]
  node2:
    environment: *environment
    group_add: *groups
    volumes: ["${STELE_SECRETS:?run deploy/secure.sh}/node2:/etc/stele:ro"]
  node3:
    environment: *environment
    group_add: *groups
    volumes: ["${STELE_SECRETS:?run deploy/secure.sh}/node3:/etc/stele:ro"]
