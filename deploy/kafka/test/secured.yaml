# One node whose clients use TLS and a password. ./secrets holds node.p12, its password in the file store-password, and
# the file users, with lines of USER=PASSWORD. User 1000 must be able to read them.
services:
  broker:
    image: stele-kafka
    ports: ["127.0.0.1:17851:9092"]
    volumes: ["${SECRETS:-./secrets}:/etc/kafka/secrets:ro"]
    environment:
      KAFKA_LISTENERS: INSIDE://127.0.0.1:9094,OUTSIDE://:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://127.0.0.1:9094,OUTSIDE://localhost:17851
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      KAFKA_SSL_KEYSTORE_FILENAME: node.p12
      KAFKA_SSL_KEYSTORE_CREDENTIALS: store-password
      KAFKA_SASL_CREDENTIALS_FILE: /etc/kafka/secrets/users
