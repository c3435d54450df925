/* The sasl.jaas.config of a Java client, such as:  ...ScramLoginModule required username="a" password="b"; */
#ifndef STELE_HOST_CLIENT_JAAS_H
#define STELE_HOST_CLIENT_JAAS_H

#include "proto/sasl_client.h"

/** Fills the user and the password. Returns why the text cannot be used, as a constant that quotes nothing, or NULL. */
const char *stele_jaas_read(const char *text, struct stele_credentials *out_credentials);

#endif
