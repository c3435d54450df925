# One node, with the health check and the set-up service that such files usually have.
services:
  broker:
    image: stele-kafka
    ports: ["127.0.0.1:17851:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      CLUSTER_ID: c3RlbGUtc2luZ2xlLW5vZA
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      KAFKA_LISTENERS: INSIDE://:9094,OUTSIDE://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INSIDE://broker:9094,OUTSIDE://127.0.0.1:17851
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_HEAP_OPTS: -Xmx512m
    healthcheck:
      test: nc -z localhost 9092 && /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092
      interval: 1s
      retries: 60
  topics:
    image: stele-kafka
    depends_on:
      broker: { condition: service_healthy }
    entrypoint: [/bin/sh, -c]
    command: [/opt/kafka/bin/kafka-topics.sh --bootstrap-server broker:9094 --create --if-not-exists --topic orders]

volumes:
  data:
