/* Names that are none of Stele's settings. */
#include "host/config/config.h"
#include "node/core/settings.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static const struct kafka_setting {
    const char *name;
    const char *only; /* the one value that is accepted; NULL: any */
    const char *why;
} kafka_settings[] = {
#define IGNORED(name, why) {(name), NULL, (why)},
#define ONLY(name, value, why) {(name), (value), (why)},
#include "host/config/config_kafka.def"
#undef IGNORED
#undef ONLY
};

/* By pattern, so that the overrides of a listener and the settings of future Kafka versions match too. */
static bool is_of_security(const char *name)
{
    static const char *const parts[] = {"ssl.",
                                        "sasl.",
                                        "authorizer",
                                        ".acl",
                                        "security.",
                                        "super.users",
                                        "principal.builder",
                                        "delegation.token.",
                                        "password.encoder.",
                                        "reauth",
                                        "authentication"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(parts); i++) {
        if (strstr(name, parts[i]) != NULL)
            return true;
    }
    return false;
}

static bool matches_any(const char *name, const char *const *patterns, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    }
    return false;
}

/* Confluent's stock file turns features off and sizes the internal topics of others, which asks for no protection. */
static bool asks_for_nothing(const char *name, const char *value)
{
    static const char *const switches[] = {"*.enable", "*.enabled", "*.feature", "*.validation"};
    static const char *const sizes[] = {"*.topic.replicas", "*.topic.replication.factor", "*.topic.partitions",
                                        "*.metadata.replication.factor"};
    return value[0] == 0 || matches_any(name, sizes, STELE_ARRAY_LEN(sizes)) ||
           (strcasecmp(value, "false") == 0 && matches_any(name, switches, STELE_ARRAY_LEN(switches)));
}

static void take_confluent(struct stele_node_config *config, const char *name, const char *value, const char *origin)
{
    static const char *const security[] = {"*auth*",  "*rbac*",     "*audit*",  "*encrypt*",           "*fips*",
                                           "*token*", "*password*", "*secret*", "*.metadata.server.*", "*.ldap.*",
                                           "*.tls.*", "*.mtls.*",   "*tenant*", "*.schema.validation*"};
    static const char *const durability[] = {"*.tier.*", "*durability*", "*.placement.*", "*.observer*",
                                             "*.isr*",   "*insync*",     "*flush*",       "*.backup*"};
    const bool is_secure = is_of_security(name) || matches_any(name, security, STELE_ARRAY_LEN(security));
    if ((is_secure || matches_any(name, durability, STELE_ARRAY_LEN(durability))) && !asks_for_nothing(name, value))
        stele_config_report(config, STELE_LEVEL_ERROR, origin,
                            "%.150s is refused: this %s setting of Confluent Platform is not supported; remove it only "
                            "if the node may serve without it",
                            name, is_secure ? "security" : "durability");
    else
        stele_config_report(config, STELE_LEVEL_INFO, origin, "%.150s is ignored: it belongs to Confluent Platform",
                            name);
}

static void keep_nearer(const char *name, const char *candidate, const char **inout_nearest)
{
    if (*inout_nearest == NULL ||
        stele_setting_name_distance(name, candidate) < stele_setting_name_distance(name, *inout_nearest))
        *inout_nearest = candidate;
}

/* What to use in place of a security setting of Kafka, alone or after a listener's prefix; NULL: there is nothing. */
static const char *replacement_of(const char *name)
{
    static const char *const rows[][2] = {
        {"sasl.jaas.config", "put the nodes' users into sasl.credentials.file, and add others with stele user create"},
        {"ssl.keystore.key", "put the key into the PEM file of ssl.keystore.location"},
        {"ssl.keystore.certificate.chain", "put the certificates into the PEM file of ssl.keystore.location"},
        {"ssl.truststore.certificates", "put the certificates into the PEM file of ssl.truststore.location"},
        {"principal.builder.class", "ssl.principal.mapping.rules turns a certificate's subject into a user name"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        const char *found = strstr(name, rows[i][0]);
        if (found != NULL && strcmp(found, rows[i][0]) == 0)
            return rows[i][1];
    }
    return NULL;
}

/* What to use in place of a guess at a setting of the bucket, or of one of Aiven's plugin; NULL: it is neither. */
static const char *bucket_hint_of(const char *name)
{
    static const char *const families[] = {"remote.storage.*", "rsm.config.*", "s3.*", "aws.*"};
    static const char keys[] = "the bucket's keys come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, from "
                               "~/.aws/credentials or from the machine's role";
    static const char url[] = "name the bucket with remote.storage.url=s3://BUCKET/PREFIX";
    static const char *const rows[][2] = {{"access.key", keys},
                                          {"secret", keys},
                                          {"credential", keys},
                                          {"session.token", keys},
                                          {"profile", keys},
                                          {"bucket", url},
                                          {"prefix", url},
                                          {"region", "use remote.storage.region"},
                                          {"endpoint", "use remote.storage.endpoint"},
                                          {"path.style", "use remote.storage.addressing.style=path"},
                                          {"rsm.config.", TIERS}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows) && matches_any(name, families, STELE_ARRAY_LEN(families)); i++) {
        if (strstr(name, rows[i][0]) != NULL)
            return rows[i][1];
    }
    return NULL;
}

/* The setting of the whole node that `name` tries to override for a listener, or NULL. */
static const char *overridden_setting(const char *name, const struct stele_setting_row *rows, int count)
{
    static const char prefix[] = "listener.name.";
    if (strncmp(name, prefix, sizeof(prefix) - 1) != 0)
        return NULL;
    for (const char *dot = strchr(name + sizeof(prefix) - 1, '.'); dot != NULL; dot = strchr(dot + 1, '.')) {
        if (strncmp(dot + 1, "ssl.", 4) != 0 && stele_settings_find(rows, count, dot + 1, false, NULL) != NULL)
            return dot + 1;
    }
    return NULL;
}

/* No message repeats the value, which could be a password. */
static void refuse_unknown(struct stele_node_config *config, const char *name, const char *origin)
{
    enum { TYPO_EDITS_MAX = 2 };
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const struct stele_setting_row *of_topic = stele_settings_find(rows, count, name, true, NULL);
    const char *nearest = NULL, *common = overridden_setting(name, rows, count), *replacement = replacement_of(name);
    for (int i = 0; i < count; i++) {
        for (int rank = 0; stele_setting_name(&rows[i], rank) != NULL; rank++)
            keep_nearer(name, stele_setting_name(&rows[i], rank), &nearest);
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(kafka_settings); i++) {
        if (stele_setting_name_distance(name, kafka_settings[i].name) <= TYPO_EDITS_MAX)
            keep_nearer(name, kafka_settings[i].name, &nearest);
    }
    const bool may_protect = is_of_security(name) ||
                             (is_of_security(nearest) && stele_setting_name_distance(name, nearest) <= TYPO_EDITS_MAX);
    const bool is_of_client = strcmp(name, "security.protocol") == 0 || strcmp(name, "sasl.mechanism") == 0;
    char advice[200];
    const char *hint =
        of_topic == NULL && stele_setting_name_distance(name, nearest) > TYPO_EDITS_MAX ? bucket_hint_of(name) : NULL;
    (void)snprintf(advice, sizeof(advice), hint != NULL ? "%s" : "the nearest is '%s'",
                   hint != NULL       ? hint
                   : of_topic != NULL ? of_topic->name
                                      : nearest);
    /* Kafka ignores what it does not know, and the variables of its containers rely on that. */
    if (config->is_kafka_image && common == NULL && (!may_protect || is_of_client))
        stele_config_report(config, STELE_LEVEL_WARN, origin, "%.100s is ignored: there is no such node setting; %s",
                            name, advice);
    else if (of_topic != NULL)
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "%s is a topic setting; a node's default for it is '%s'",
                            name, of_topic->name);
    else if (common != NULL)
        stele_config_report(config, STELE_LEVEL_ERROR, origin,
                            "%.150s is refused: a listener can override only ssl.*, sasl.oauthbearer.*, "
                            "sasl.enabled.mechanisms and connections.max.reauth.ms; set %s for the whole node",
                            name, common);
    else if (replacement != NULL)
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "%.150s is refused: " NO_SECURITY "; %s", name,
                            replacement);
    else if (is_of_security(name) && stele_setting_name_distance(name, nearest) > TYPO_EDITS_MAX)
        stele_config_report(config, STELE_LEVEL_ERROR, origin,
                            "%.100s is refused: " NO_SECURITY "; remove it only if the node may serve without it",
                            name);
    else
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "there is no node setting '%.100s'; %s", name, advice);
}

/* Kafka wants this line for a SCRAM listener. Without options it names no user. */
static bool is_empty_scram_login(const char *name, const char *value)
{
    int end = 0;
    (void)sscanf(value, " org.apache.kafka.common.security.scram.ScramLoginModule required ; %n", &end);
    return end > 0 && value[end] == 0 && fnmatch("listener.name.*.sasl.jaas.config", name, 0) == 0;
}

/* Generated files spell these out, also after a listener's prefix. */
static bool is_java_default(const char *name, const char *value)
{
    static const char *const rows[][2] = {
        {"*principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"},
        {"*ssl.keymanager.algorithm", "SunX509"},
        {"*ssl.keymanager.algorithm", "PKIX"},
        {"*ssl.trustmanager.algorithm", "PKIX"},
        {"*ssl.secure.random.implementation", "SHA1PRNG"},
        {"security.providers", ""},
        {"zookeeper.metadata.migration.enable", "false"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        if (fnmatch(rows[i][0], name, 0) == 0 && strcmp(value, rows[i][1]) == 0)
            return true;
    }
    return false;
}

/* These values only keep Java from offering TLS 1.3. */
static bool is_older_tls_context(const char *name, const char *value)
{
    return strcmp(name, "ssl.protocol") == 0 && (strcasecmp(value, "TLSv1.2") == 0 || strcasecmp(value, "TLS") == 0);
}

void stele_config__take_foreign(struct stele_node_config *config, const char *name, const char *value,
                                const char *origin)
{
    const struct kafka_setting *known = kafka_settings, *end = known + STELE_ARRAY_LEN(kafka_settings);
    while (known < end && strcmp(known->name, name) != 0)
        known++;
    if (stele_config__take_oauth(config, name, value, origin))
        return;
    if (fnmatch("confluent.*", name, 0) == 0)
        take_confluent(config, name, value, origin);
    else if (strcmp(name, "zookeeper.connect") == 0)
        (void)snprintf(config->zookeeper_origin, sizeof(config->zookeeper_origin), "%s", value[0] != 0 ? origin : "");
    else if (strcmp(name, "metadata.log.dir") == 0)
        (void)snprintf(config->metadata_dir, sizeof(config->metadata_dir), "%s", value);
    else if (is_empty_scram_login(name, value))
        stele_config_report(config, STELE_LEVEL_INFO, origin, "%.150s is ignored: SCRAM needs no login module", name);
    else if (is_java_default(name, value))
        stele_config_report(config, STELE_LEVEL_INFO, origin, "%.150s is ignored: this value changes nothing", name);
    else if (known == end)
        refuse_unknown(config, name, origin);
    else if (known->only == NULL || is_older_tls_context(name, value))
        stele_config_report(config, STELE_LEVEL_INFO, origin, "%s is ignored: %s", name, known->why);
    else if (strcasecmp(value, known->only) != 0)
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "%s can only be %s: %s", name,
                            known->only[0] != 0 ? known->only : "empty", known->why);
}
