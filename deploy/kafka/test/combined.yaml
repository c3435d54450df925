# Three nodes that are brokers and controllers, numbered from 0.
x-environment: &environment
  CLUSTER_ID: c3RlbGUtY29tYmluZWQtMw
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 0@node0:9093,1@node1:9093,2@node2:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_LISTENERS: INSIDE://:9094,OUTSIDE://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT

services:
  node0:
    image: stele-kafka
    ports: ["127.0.0.1:17851:9092"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 0
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node0:9094,OUTSIDE://127.0.0.1:17851
  node1:
    image: stele-kafka
    ports: ["127.0.0.1:17852:9092"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node1:9094,OUTSIDE://127.0.0.1:17852
  node2:
    image: stele-kafka
    ports: ["127.0.0.1:17853:9092"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INSIDE://node2:9094,OUTSIDE://127.0.0.1:17853
