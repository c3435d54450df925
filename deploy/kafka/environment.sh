#!/usr/bin/env bash
# Turns the files of the image for Kafka's users into KAFKA_ variables. The scripts that start a node source it, with
# `root` set to the root directory of the image.
: "${root:?}"
secrets=${root%/}/etc/kafka/secrets scram_users=${root%/}/etc/kafka/scram-users

# KAFKA_SSL_X_FILENAME names a store among the secrets, and KAFKA_SSL_X_CREDENTIALS a file with its password.
for name in KAFKA_SSL_{KEY,TRUST}STORE_FILENAME; do
    [ -z "${!name:-}" ] || export "${name%FILENAME}LOCATION=$secrets/${!name}"
    unset "$name"
done
for name in KAFKA_SSL_{KEY,KEYSTORE,TRUSTSTORE}_CREDENTIALS; do
    if [ -n "${!name:-}" ]; then
        if [ ! -f "$secrets/${!name}" ] || [ ! -r "$secrets/${!name}" ]; then
            echo "$name must name a file in $secrets that user $UID can read" >&2
            exit 2
        fi
        password=$(<"$secrets/${!name}")
        export "${name%CREDENTIALS}PASSWORD=${password//\\/\\\\}" # the node unescapes its variables
    fi
    unset "$name"
done

# The users of kafka-storage format --add-scram.
if [ -s "$scram_users" ]; then
    if [ "${KAFKA_SASL_CREDENTIALS_FILE:=$scram_users}" != "$scram_users" ]; then
        echo "kafka-storage --add-scram cannot be combined with KAFKA_SASL_CREDENTIALS_FILE: put its users into that file" >&2
        exit 2
    fi
    export KAFKA_SASL_CREDENTIALS_FILE
fi
