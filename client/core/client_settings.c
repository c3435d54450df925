/* The settings of clients, producers and consumers: Kafka 4's names and defaults. */
#include "client/core/client_internal.h"

#include "base/address.h"
#include "client/core/setting_names.h"

#include <string.h>

static const struct stele_setting_row rows[] = {
#define INT_ROW(name_, default_, min_, max_, unit_, doc_)                                                              \
    {                                                                                                                  \
        .name = (name_), .type = STELE_SETTING_INT, .default_text = (default_), .min = (min_), .max = (max_),          \
        .unit = STELE_UNIT_##unit_, .doc = (doc_)                                                                      \
    }
#define BOOL_ROW(name_, default_, doc_)                                                                                \
    {                                                                                                                  \
        .name = (name_), .type = STELE_SETTING_BOOL, .default_text = (default_), .doc = (doc_)                         \
    }
#define ENUM_ROW(name_, default_, choices_, doc_)                                                                      \
    {                                                                                                                  \
        .name = (name_), .type = STELE_SETTING_ENUM, .default_text = (default_), .choices = (choices_), .doc = (doc_)  \
    }
#define STRING_ROW(name_, default_, doc_)                                                                              \
    {                                                                                                                  \
        .name = (name_), .type = STELE_SETTING_STRING, .default_text = (default_), .doc = (doc_)                       \
    }
    STRING_ROW("client.id", "stele", "The name that nodes show for this client."),
    ENUM_ROW("security.protocol", "plaintext", "plaintext,ssl,sasl_plaintext,sasl_ssl",
             "plaintext, ssl, sasl_plaintext or sasl_ssl."),
    {.name = "sasl.mechanism",
     .type = STELE_SETTING_ENUM,
     .default_text = "SCRAM-SHA-512",
     .choices = "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER",
     .synonyms = {{"sasl.mechanisms", 1}},
     .doc = "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, or PLAIN over TLS."},
    STRING_ROW("sasl.username", "", "The SASL user."),
    STRING_ROW(STELE_PASSWORD_SETTING, "", "The password; prefer a file or a profile to the command line."),
    STRING_ROW("sasl.password.file", "", "A file whose first line is the password."),
    STRING_ROW("sasl.oauthbearer.token.file", "", "A file with the OAuth token, which each login reads."),
    STRING_ROW("sasl.oauthbearer.token.endpoint.url", "", "Where stele gets a token, or a file: URL with one."),
    {.name = "sasl.oauthbearer.client.id",
     .type = STELE_SETTING_STRING,
     .default_text = "",
     .synonyms = {{"sasl.oauthbearer.client.credentials.client.id", 1}},
     .doc = "The OAuth client as which stele gets a token."},
    {.name = "sasl.oauthbearer.client.secret",
     .type = STELE_SETTING_STRING,
     .default_text = "",
     .synonyms = {{"sasl.oauthbearer.client.credentials.client.secret", 1}},
     .doc = "Its secret; prefer a file or a profile to the command line."},
    STRING_ROW("sasl.oauthbearer.client.secret.file", "", "A file whose first line is that secret."),
    STRING_ROW("sasl.oauthbearer.scope", "", "The scope that stele requests for a token."),
    STRING_ROW("sasl.oauthbearer.audience", "", "The audience that stele requests for a token, as Auth0 requires."),
    BOOL_ROW("sasl.oauthbearer.background.callback", "false", "The I/O thread may run the token callback."),
    BOOL_ROW("sasl.oauthbearer.header.urlencode", "false", "URL-encode the OAuth client's id and secret."),
    STRING_ROW("sasl.oauthbearer.extensions", "", "NAME=VALUE,... that a mirror sends to its source with a token."),
    STRING_ROW("https.ca.location", "", "The token endpoint's CAs, as PEM, PKCS12 or JKS; empty: the system's."),
    STRING_ROW("https.truststore.password", "", "The password of such a store."),
    {.name = "ssl.ca.location",
     .type = STELE_SETTING_STRING,
     .default_text = "",
     .synonyms = {{"ssl.truststore.location", 1}},
     .doc = "The CAs to trust, as PEM, PKCS12 or JKS; empty: the system's. Also ssl.truststore.location."},
    STRING_ROW("ssl.truststore.password", "", "The password of a PKCS12 or JKS store of CAs."),
    ENUM_ROW("ssl.truststore.type", "PEM", "PEM,JKS,PKCS12", "A PKCS12 or JKS store is read with any type."),
    {.name = "ssl.certificate.location",
     .type = STELE_SETTING_STRING,
     .default_text = "",
     .synonyms = {{"ssl.keystore.location", 1}},
     .doc = "The client's certificate, as PEM or PKCS12. Also ssl.keystore.location."},
    STRING_ROW("ssl.keystore.password", "", "The password of a PKCS12 store with the certificate."),
    ENUM_ROW("ssl.keystore.type", "PEM", "PEM,JKS,PKCS12", "A PKCS12 store is read with any type."),
    STRING_ROW("ssl.key.location", "", "The PEM file with its key; empty: the certificate's file."),
    STRING_ROW("ssl.key.password", "", "The password of an encrypted key."),
    ENUM_ROW("ssl.endpoint.identification.algorithm", "https", "https,none,",
             "https verifies the node's host name; none does not."),
    {.name = "ssl.enabled.protocols",
     .type = STELE_SETTING_LIST,
     .default_text = "TLSv1.2,TLSv1.3",
     .choices = "TLSv1.2,TLSv1.3",
     .doc = "The TLS versions to use."},
    STRING_ROW("ssl.cipher.suites", "", "The cipher suites, by IANA or OpenSSL name."),
    BOOL_ROW("io.thread", "true", "Send and receive on a thread while the application makes no call."),
    INT_ROW("request.timeout.ms", "30000", 1, INT32_MAX, MS, "The time to wait for a response."),
    INT_ROW("socket.connection.setup.timeout.ms", "10000", 1, INT32_MAX, MS,
            "The time to wait for each step in setting up a connection."),
    INT_ROW("reconnect.backoff.ms", "50", 0, INT32_MAX, MS, "The first pause before reconnecting."),
    INT_ROW("reconnect.backoff.max.ms", "1000", 0, INT32_MAX, MS, "The limit to which that pause doubles."),
    INT_ROW("retry.backoff.ms", "100", 0, INT32_MAX, MS, "The first pause before a retry."),
    INT_ROW("retry.backoff.max.ms", "1000", 0, INT32_MAX, MS, "The limit to which that pause doubles."),
    INT_ROW("metadata.max.age.ms", "300000", 1, INT32_MAX, MS, "The time between metadata refreshes."),
    BOOL_ROW("allow.auto.create.topics", "false", "Create a missing topic, if the node allows it."),
    INT_ROW("max.in.flight.requests.per.connection", "5", 1, 1000, COUNT,
            "The limit of unacknowledged requests on a connection."),
    ENUM_ROW("acks", "all", "all,-1,0,1", "The replicas that must have a record: 0, 1 or all."),
    BOOL_ROW("enable.idempotence", "true", "Retries do not write duplicates."),
    INT_ROW("retries", "2147483647", 0, INT32_MAX, COUNT, "The limit of retries of a request."),
    INT_ROW("linger.ms", "5", 0, INT32_MAX, MS, "The time that a batch waits for more records."),
    INT_ROW("batch.size", "16384", 0, 1 << 30, BYTES, "The size at which a batch is sent at once."),
    INT_ROW("max.request.size", "1048576", 1, 1 << 30, BYTES, "The size limit of a record or batch."),
    ENUM_ROW("compression.type", "none", "none,gzip,snappy,lz4,zstd", "none, gzip, snappy, lz4 or zstd."),
    INT_ROW("compression.gzip.level", "-1", -1, 9, COUNT, "1 to 9, or -1 for the codec's default."),
    INT_ROW("compression.lz4.level", "9", 1, 17, COUNT, "1 to 17; up to 9 uses the fast compressor."),
    INT_ROW("compression.zstd.level", "3", -131072, 22, COUNT, "Up to 22; a higher level is smaller and slower."),
    INT_ROW("delivery.timeout.ms", "120000", 1, INT32_MAX, MS,
            "The limit from sending a record to its acknowledgement."),
    INT_ROW("buffer.memory", "33554432", 1024, INT64_MAX, BYTES, "The memory for unacknowledged records."),
    BOOL_ROW("warn.zero.timestamp", "true", "stele_producer_send warns once of a timestamp of 0."),
    INT_ROW("transaction.timeout.ms", "60000", 1, INT32_MAX, MS,
            "The time after which an open transaction is aborted."),
    STRING_ROW("auto.offset.reset", "latest", "earliest, latest, none or by_duration:DURATION."),
    INT_ROW("fetch.min.bytes", "1", 0, INT32_MAX, BYTES, "The bytes that a fetch waits for."),
    INT_ROW("fetch.max.wait.ms", "500", 0, INT32_MAX, MS, "The time that a fetch waits for fetch.min.bytes."),
    INT_ROW("fetch.max.bytes", "52428800", 1, INT32_MAX, BYTES, "The size limit of fetches from all nodes together."),
    INT_ROW("max.partition.fetch.bytes", "1048576", 1, INT32_MAX, BYTES,
            "The size limit of one partition in a fetch response."),
    BOOL_ROW("check.crcs", "true", "Verify the CRC of every fetched batch."),
    STRING_ROW("client.rack", "", "The consumer's rack, for fetching from a follower."),
    ENUM_ROW("isolation.level", "read_uncommitted", "read_uncommitted,read_committed",
             "read_uncommitted or read_committed."),
    STRING_ROW("group.id", "", "The group of a group consumer or a share consumer."),
    STRING_ROW("group.instance.id", "", "Makes the member static: it keeps its partitions across a restart."),
    STRING_ROW("group.remote.assignor", "", "The coordinator's assignor: uniform or range."),
    BOOL_ROW("enable.auto.commit", "true", "Commit positions periodically, before a revocation and at close."),
    BOOL_ROW("enable.auto.offset.store", "true", "false: commit only the offsets that the application stores."),
    INT_ROW("auto.commit.interval.ms", "5000", 0, INT32_MAX, MS, "Time between automatic commits."),
    INT_ROW("max.poll.interval.ms", "300000", 1, INT32_MAX, MS, "Time without a poll after which a member leaves."),
    INT_ROW("max.poll.records", "500", 1, INT32_MAX, COUNT, "The records that a share consumer acquires at a time."),
    INT_ROW("session.timeout.ms", "10000", 1, INT32_MAX, MS,
            "Time without a heartbeat after which a member is removed."),
#undef INT_ROW
#undef BOOL_ROW
#undef ENUM_ROW
#undef STRING_ROW
};

const struct stele_setting_row *stele_client__setting_rows(int *out_count)
{
    *out_count = (int)STELE_ARRAY_LEN(rows);
    return rows;
}

enum stele_isolation stele_client__isolation(const struct stele_settings *settings)
{
    const bool is_committed = strcmp(stele_settings_text(settings, "isolation.level"), "read_committed") == 0;
    return is_committed ? STELE_READ_COMMITTED : STELE_READ_UNCOMMITTED;
}

struct stele_settings *stele_client__settings_new(struct stele_mem *mem)
{
    return stele_settings_new(mem, rows, (int)STELE_ARRAY_LEN(rows));
}

enum stele_err stele_client__set_all(struct stele_settings *set, const struct stele_setting *settings,
                                     struct stele_error *error)
{
    for (; settings != NULL && settings->name != NULL; settings++) {
        if (settings->value == NULL)
            return stele_error_set(error, STELE_INVALID_CONFIG, "%.200s has no value", settings->name);
        if (strcmp(settings->name, STELE_PASSWORD_SETTING) == 0 || stele_client__is_bootstrap_name(settings->name))
            continue;
        enum stele_err err = stele_client__set(set, settings->name, settings->value, error);
        if (err != STELE_OK)
            return err;
    }
    return STELE_OK;
}

const char *stele_client__bootstrap_setting(const struct stele_setting *settings)
{
    const char *found = "";
    for (; settings != NULL && settings->name != NULL; settings++) {
        if (settings->value != NULL && stele_client__is_bootstrap_name(settings->name))
            found = settings->value;
    }
    return found;
}

enum stele_err stele_client__check_bootstrap(const struct stele_client *client, const struct stele_setting *settings,
                                             struct stele_error *error)
{
    const char *given = stele_client__bootstrap_setting(settings);
    if (given[0] == 0)
        return STELE_OK;
    char *addresses = stele_mem_string(client->env->mem, STELE_MEM_CLIENT, given);
    if (addresses == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    stele_address_list_drop_names(addresses);
    const bool is_same = strcmp(addresses, client->bootstrap) == 0;
    stele_mem_free(client->env->mem, addresses);
    if (is_same)
        return STELE_OK;
    return stele_error_set(
        error, STELE_INVALID_CONFIG,
        "bootstrap.servers=%.150s differs from the client's %.150s: give the addresses once, to stele_client_new",
        given, client->bootstrap);
}

/* A producer or consumer shares its client's connections, so it cannot have other protection. */
static enum stele_err check_security(const struct stele_client *client, const struct stele_settings *set,
                                     const struct stele_setting *settings, struct stele_error *error)
{
    for (; settings != NULL && settings->name != NULL; settings++) {
        const char *name = settings->name;
        const bool is_security =
            strcmp(name, "security.protocol") == 0 || strncmp(name, "ssl.", 4) == 0 || strncmp(name, "sasl.", 5) == 0;
        if (strcmp(name, STELE_PASSWORD_SETTING) == 0
                ? stele_client__is_other_password(client, settings)
                : is_security &&
                      strcmp(stele_settings_text(set, name), stele_settings_text(client->settings, name)) != 0)
            return stele_error_set(error, STELE_INVALID_CONFIG,
                                   "%s applies to the whole client: pass it to stele_client_new", name);
    }
    return STELE_OK;
}

enum stele_err stele_client__settings(struct stele_client *client, const struct stele_setting *settings,
                                      struct stele_settings **out, struct stele_error *error)
{
    struct stele_settings *set = NULL;
    enum stele_err err = stele_settings_overlay(client->settings, NULL, NULL, 0, &set, error);
    if (err == STELE_OK)
        err = stele_client__set_all(set, settings, error);
    if (err == STELE_OK)
        err = check_security(client, set, settings, error);
    if (err == STELE_OK)
        err = stele_client__check_bootstrap(client, settings, error);
    if (err != STELE_OK)
        stele_settings_free(set);
    else
        *out = set;
    return err;
}
