#include "host/client/foreign_properties.h"

#include "base/types.h"
#include "client/core/client_internal.h"

#include <stdio.h>
#include <string.h>

#define BLANKS " \t\r\n\f"

static const char bytes_only[] = "stele reads and writes keys and values as bytes";

static const struct stele_foreign_property properties[] = {
    {"ssl.truststore.certificates", STELE_FOREIGN_PEM, "ssl.ca.location"},
    {"ssl.keystore.certificate.chain", STELE_FOREIGN_PEM, "ssl.certificate.location"},
    {"ssl.keystore.key", STELE_FOREIGN_PEM, "ssl.key.location"},
    {"ssl.ca.pem", STELE_FOREIGN_PEM, "ssl.ca.location"},
    {"ssl.certificate.pem", STELE_FOREIGN_PEM, "ssl.certificate.location"},
    {"ssl.key.pem", STELE_FOREIGN_PEM, "ssl.key.location"},
    {"key.serializer", STELE_FOREIGN_IGNORED, bytes_only},
    {"value.serializer", STELE_FOREIGN_IGNORED, bytes_only},
    {"key.deserializer", STELE_FOREIGN_IGNORED, bytes_only},
    {"value.deserializer", STELE_FOREIGN_IGNORED, bytes_only},
    {"partitioner.class", STELE_FOREIGN_IGNORED, "stele chooses a partition by the murmur2 hash of the key"},
    {"partitioner.ignore.keys", STELE_FOREIGN_IGNORED, "stele chooses a partition by the murmur2 hash of the key"},
    {"interceptor.classes", STELE_FOREIGN_IGNORED, "stele runs no interceptors"},
    {"transactional.id", STELE_FOREIGN_IGNORED,
     "it would fence the application; name another id with produce --transactional-id"},
    {"config.providers", STELE_FOREIGN_REFUSED,
     "stele does not replace ${...} in values; write the values, or use sasl.password.file"},
    {"ssl.engine.factory.class", STELE_FOREIGN_REFUSED,
     "stele cannot run a Java class; name the stores in ssl.truststore.location and ssl.keystore.location"},
    {"enable.ssl.certificate.verification", STELE_FOREIGN_REFUSED,
     "stele always verifies the node's certificate; name its CA in ssl.ca.location"},
};

/* These tune a client, or concern another service or a SASL mechanism that is refused where it is chosen. */
static const char *const without_effect[] = {"client.dns.lookup",
                                             "connections.max.idle.ms",
                                             "send.buffer.bytes",
                                             "receive.buffer.bytes",
                                             "socket.connection.setup.timeout.max.ms",
                                             "default.api.timeout.ms",
                                             "metadata.max.idle.ms",
                                             "metadata.recovery.",
                                             "metric.reporters",
                                             "metrics.",
                                             "enable.metrics.push",
                                             "auto.include.jmx.reporter",
                                             "max.block.ms",
                                             "max.poll.records",
                                             "heartbeat.interval.ms",
                                             "exclude.internal.topics",
                                             "group.protocol",
                                             "partition.assignment.strategy",
                                             "partitioner.adaptive.partitioning.enable",
                                             "partitioner.availability.timeout.ms",
                                             "transaction.timeout.ms",
                                             "application.id",
                                             "key.serializer.",
                                             "value.serializer.",
                                             "key.deserializer.",
                                             "value.deserializer.",
                                             "schema.registry.",
                                             "basic.auth.",
                                             "bearer.auth.",
                                             "specific.avro.reader",
                                             "auto.register.schemas",
                                             "use.latest.version",
                                             "key.subject.name.strategy",
                                             "value.subject.name.strategy",
                                             "confluent.monitoring.",
                                             "spring.json.",
                                             "spring.deserializer.",
                                             "sasl.kerberos.",
                                             "sasl.login.",
                                             "sasl.client.callback.handler.class",
                                             "ssl.protocol",
                                             "ssl.provider",
                                             "ssl.keymanager.algorithm",
                                             "ssl.trustmanager.algorithm",
                                             "ssl.secure.random.implementation",
                                             "security.providers",
                                             "api.version.request",
                                             "api.version.fallback.ms",
                                             "broker.version.fallback",
                                             "broker.address.family",
                                             "socket.keepalive.enable",
                                             "socket.timeout.ms",
                                             "log.connection.close",
                                             "statistics.interval.ms"};

static bool is_named(const char *pattern, const char *name)
{
    const size_t bytes = strlen(pattern);
    return pattern[bytes - 1] == '.' ? strncmp(pattern, name, bytes) == 0 : strcmp(pattern, name) == 0;
}

/* Whether the value asks for what stele does anyway. */
static bool is_own_behaviour(const struct stele_foreign_property *property, const char *value)
{
    static const char *const classes[] = {".serialization.String", ".serialization.Byte", ".DefaultPartitioner"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(classes); i++) {
        if (property->use == STELE_FOREIGN_IGNORED && strstr(value, classes[i]) != NULL)
            return true;
    }
    if (strcmp(property->name, "partitioner.ignore.keys") == 0)
        return strncmp(value, "false", strlen("false")) == 0;
    if (strcmp(property->name, "enable.ssl.certificate.verification") == 0)
        return strncmp(value, "true", strlen("true")) == 0;
    return value[0] == 0;
}

const struct stele_foreign_property *stele_foreign_property_find(const char *name, const char *value)
{
    static const struct stele_foreign_property silent = {"", STELE_FOREIGN_IGNORED, NULL};
    for (size_t i = 0; i < STELE_ARRAY_LEN(properties); i++) {
        if (is_named(properties[i].name, name))
            return is_own_behaviour(&properties[i], value) ? &silent : &properties[i];
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(without_effect); i++) {
        if (is_named(without_effect[i], name))
            return &silent;
    }
    /* Those that libstele lacks tune a login, or choose a grant whose absence is reported when a token is needed. */
    int count = 0;
    const struct stele_setting_row *rows = stele_client__setting_rows(&count);
    const bool is_other_oauth =
        is_named("sasl.oauthbearer.", name) && stele_settings_find(rows, count, name, false, NULL) == NULL;
    return is_other_oauth ? &silent : NULL;
}

/* PEM */

struct output {
    char *at;
    size_t left; /* with the terminator */
};

static bool put(struct output *output, const char *bytes, size_t count)
{
    if (count >= output->left)
        return false;
    memcpy(output->at, bytes, count);
    output->at += count;
    output->left -= count;
    *output->at = 0;
    return true;
}

/* A line such as -----BEGIN CERTIFICATE----- */
static bool copy_boundary(const char **inout_at, const char *start, struct output *output)
{
    static const char dashes[] = "-----";
    const char *at = *inout_at + strspn(*inout_at, BLANKS);
    const char *end = strncmp(at, start, strlen(start)) == 0 ? strstr(at + strlen(start), dashes) : NULL;
    if (end == NULL)
        return false;
    *inout_at = end + strlen(dashes);
    return put(output, at, (size_t)(*inout_at - at)) && put(output, "\n", 1);
}

static bool copy_base64(const char **inout_at, struct output *output)
{
    enum { LINE_BYTES = 64 };
    size_t count = 0;
    for (; **inout_at != 0 && **inout_at != '-'; (*inout_at)++) {
        if (strchr(BLANKS, **inout_at) != NULL)
            continue;
        if (!put(output, *inout_at, 1) || (++count % LINE_BYTES == 0 && !put(output, "\n", 1)))
            return false;
    }
    return count % LINE_BYTES == 0 || put(output, "\n", 1);
}

bool stele_foreign_pem(const char *text, char *out_pem, size_t capacity)
{
    struct output output;
    output.at = out_pem;
    output.left = capacity;
    /* Text between the blocks, such as OpenSSL's "Bag Attributes", is left out. */
    while ((text = strstr(text, "-----BEGIN ")) != NULL) {
        if (!copy_boundary(&text, "-----BEGIN ", &output) || !copy_base64(&text, &output) ||
            !copy_boundary(&text, "-----END ", &output))
            return false;
    }
    return output.at > out_pem;
}

/* Lists */

void stele_foreign_addresses(char *inout_list)
{
    char *to = inout_list, *item = inout_list;
    for (const char *at = inout_list; *at != 0; at++) {
        if (strchr(BLANKS, *at) == NULL || (to > item && strchr(",", at[strspn(at, BLANKS)]) == NULL)) {
            const char byte = *at;
            *to++ = byte;
            item = byte == ',' ? to : item;
        }
    }
    *to = 0;
}

void stele_foreign_tls_versions(char *inout_list)
{
    const bool has_2 = strstr(inout_list, "TLSv1.2") != NULL, has_3 = strstr(inout_list, "TLSv1.3") != NULL;
    if (has_2 || has_3)
        (void)snprintf(inout_list, strlen(inout_list) + 1, "%s",
                       has_2 && has_3 ? "TLSv1.2,TLSv1.3"
                       : has_2        ? "TLSv1.2"
                                      : "TLSv1.3");
}
