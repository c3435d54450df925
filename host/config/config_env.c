/* The environment: the STELED_ variables, and the KAFKA_ ones, which only the image for Kafka's users obeys. */
#include "base/properties.h"
#include "host/config/config.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define BITNAMI_PREFIX "KAFKA_CFG_"

enum { NAME_BYTES = 160 };

struct variable {
    char name[NAME_BYTES];
    const char *value;
};

/* The names that one log line lists. */
struct names {
    char text[400];
    int count, left_out;
};

/* False: the entry has no value, or a name too long for a setting. */
static bool split(const char *entry, struct variable *out)
{
    const size_t bytes = strcspn(entry, "=");
    if (entry[bytes] == 0 || bytes >= sizeof(out->name))
        return false;
    memcpy(out->name, entry, bytes);
    out->name[bytes] = 0;
    out->value = entry + bytes + 1;
    return true;
}

static bool matches(const struct variable *variable, const char *pattern)
{
    return fnmatch(pattern, variable->name, 0) == 0;
}

static bool matches_any(const struct variable *variable, const char *const *patterns, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (matches(variable, patterns[i]))
            return true;
    }
    return false;
}

static void add_name(struct names *names, const char *name)
{
    const size_t at = strlen(names->text);
    if (at + strlen(name) + sizeof(", ") > sizeof(names->text))
        names->left_out++;
    else
        (void)snprintf(names->text + at, sizeof(names->text) - at, "%s%s", at > 0 ? ", " : "", name);
    names->count++;
}

static void report_names(struct stele_node_config *config, enum stele_trace_level level, const char *what,
                         const struct names *names)
{
    if (names->left_out > 0)
        stele_config_report(config, level, NULL, "%s: %s and %d more", what, names->text, names->left_out);
    else if (names->count > 0)
        stele_config_report(config, level, NULL, "%s: %s", what, names->text);
}

/* What Kubernetes sets in every container for each service of the namespace, such as steled or kafka-headless. */
static bool is_of_service(const struct variable *variable)
{
    return matches(variable, "*_SERVICE_HOST") || matches(variable, "*_SERVICE_PORT*") ||
           matches(variable, "*_PORT_[0-9]*") ||
           (matches(variable, "*_PORT") && strstr(variable->value, "://") != NULL);
}

static bool is_of_jvm(const struct variable *variable)
{
    static const char *const patterns[] = {"KAFKA_OPTS",    "KAFKA_*_OPTS", "KAFKA_JMX_*", "KAFKA_LOG4J_*",
                                           "KAFKA_TOOLS_*", "KAFKA_DEBUG",  "KAFKA_HOME",  "KAFKA_VERSION",
                                           "JMX_PORT",      "JAVA_*",       "EXTRA_ARGS"};
    return matches_any(variable, patterns, STELE_ARRAY_LEN(patterns));
}

/* config_topics.c reads these. */
static bool is_of_topics(const struct variable *variable)
{
    return matches(variable, "KAFKA_CREATE_TOPICS") || matches(variable, "KAFKA_CREATE_TOPICS_SEPARATOR");
}

/* An underscore is a dot. After KAFKA_, two are an underscore and three a hyphen. */
static void setting_of(const struct variable *variable, char out_name[NAME_BYTES])
{
    const size_t run_max = matches(variable, "KAFKA_*") ? 3 : 1;
    const size_t prefix_bytes =
        matches(variable, BITNAMI_PREFIX "*") ? strlen(BITNAMI_PREFIX) : strcspn(variable->name, "_") + 1;
    for (const char *at = variable->name + prefix_bytes; *at != 0;) {
        const size_t run = strspn(at, "_"), taken = run < run_max ? run : run_max;
        *out_name++ = (char)(taken > 0 ? "._-"[taken - 1] : tolower((unsigned char)*at));
        at += taken > 0 ? taken : 1;
    }
    *out_name = 0;
}

static void take(struct stele_node_config *config, const struct variable *variable, const char *name, const char *value)
{
    char origin[NAME_BYTES + sizeof(STELE_ORIGIN_OF_VARIABLE)];
    (void)snprintf(origin, sizeof(origin), STELE_ORIGIN_OF_VARIABLE "%s", variable->name);
    stele_config_take(config, name, value, origin);
}

/* Kafka's images append each variable to a properties file, so its escapes apply. A value with another backslash, which
 * Java would drop, is kept as release 0.5 kept it. So is a log directory that exists under its literal name. */
static void take_unescaped(struct stele_node_config *config, const struct variable *variable, const char *name,
                           const char *value)
{
    char line[STELE_PROPERTY_VALUE_BYTES + 2];
    struct stele_properties reader;
    struct stele_property property;
    stele_properties_init(&reader, line, (size_t)snprintf(line, sizeof(line), "k=%s", value));
    const bool is_literal_dir = fnmatch("log.dir*", name, 0) == 0 && stele_config__has_backslash_dir(value);
    if (!is_literal_dir && strpbrk(value, "\r\n") == NULL && stele_config__has_only_plain_escapes(value) &&
        stele_properties_next(&reader, &property) && property.fault == NULL)
        value = property.value;
    else
        stele_config_report(
            config, STELE_LEVEL_WARN, NULL,
            "%s: its backslashes are taken literally, but Kafka would read them as escapes: double each",
            variable->name);
    take(config, variable, name, value);
}

/* Kafka trims its values, and a block of YAML ends with a line break. */
static void take_trimmed(struct stele_node_config *config, const struct variable *variable, const char *name)
{
    static const char blanks[] = " \t\r\n";
    char trimmed[STELE_PROPERTY_VALUE_BYTES];
    const char *value = variable->value + strspn(variable->value, blanks);
    size_t bytes = strlen(value);
    while (bytes > 0 && strchr(blanks, value[bytes - 1]) != NULL)
        bytes--;
    if (bytes < sizeof(trimmed)) {
        (void)snprintf(trimmed, sizeof(trimmed), "%.*s", (int)bytes, value);
        value = trimmed;
    }
    const char *wide = value;
    while (*wide != 0 && (unsigned char)*wide < 0x80)
        wide++;
    if (*wide != 0 && fnmatch("listener.name.?*.plain.sasl.jaas.config", name, 0) == 0)
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "%s: it is read as UTF-8, but Kafka may have read it as Latin-1: write characters outside "
                            "ASCII as a backslash and uXXXX, here and for Java clients",
                            variable->name);
    if (value == trimmed && strchr(value, '\\') != NULL)
        take_unescaped(config, variable, name, value);
    else
        take(config, variable, name, value);
}

/* The setting of a variable that does not spell its name; NULL for any other. */
static const char *alias_of(const struct variable *variable)
{
    static const char *const rows[][2] = {{"CLUSTER_ID", "advertised.cluster.id"},
                                          {"KAFKA_CLUSTER_ID", "advertised.cluster.id"},
                                          {"KAFKA_KRAFT_CLUSTER_ID", "advertised.cluster.id"},
                                          {"KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        if (strcmp(variable->name, rows[i][0]) == 0)
            return rows[i][1];
    }
    return NULL;
}

/* Bitnami's start script turns these into JAAS lines and keystore settings. */
static bool is_of_bitnami_script(const struct variable *variable)
{
    static const char *const patterns[] = {
        "KAFKA_CLIENT_USERS*",          "KAFKA_CLIENT_PASSWORDS*", "KAFKA_INTER_BROKER_USER*",
        "KAFKA_INTER_BROKER_PASSWORD*", "KAFKA_CONTROLLER_USER*",  "KAFKA_CONTROLLER_PASSWORD*",
        "KAFKA_CERTIFICATE_PASSWORD*",  "KAFKA_TLS_TYPE",          "KAFKA_TLS_TRUSTSTORE_FILE"};
    return matches_any(variable, patterns, STELE_ARRAY_LEN(patterns));
}

/* Bitnami's variables come first, so that a name which release 0.5 obeyed wins in any order of the environment. */
static void take_kafka_variables(struct stele_node_config *config, char *const *variables)
{
    struct names of_jvm = {.count = 0}, of_bitnami = {.count = 0};
    struct variable variable;
    char name[NAME_BYTES];
    for (int pass = 0; pass < 2; pass++) {
        for (char *const *at = variables; *at != NULL; at++) {
            if (!split(*at, &variable) || is_of_service(&variable) || is_of_topics(&variable))
                continue;
            const bool is_alias = matches(&variable, "KAFKA_*") && alias_of(&variable) != NULL;
            if ((is_alias || matches(&variable, BITNAMI_PREFIX "*")) != (pass == 0))
                continue;
            if (is_of_jvm(&variable)) {
                add_name(&of_jvm, variable.name);
            } else if (is_of_bitnami_script(&variable)) {
                add_name(&of_bitnami, variable.name);
            } else if (alias_of(&variable) != NULL) {
                take_trimmed(config, &variable, alias_of(&variable));
            } else if (matches(&variable, "KAFKA_*")) {
                setting_of(&variable, name);
                take_trimmed(config, &variable, name);
            }
        }
    }
    report_names(config, STELE_LEVEL_INFO, "these variables are ignored, because there is no JVM", &of_jvm);
    report_names(config, STELE_LEVEL_WARN,
                 "these variables of Bitnami's image are ignored; put users into sasl.credentials.file, and name "
                 "certificates with the ssl.* settings",
                 &of_bitnami);
}

static void report_kafka_variables(struct stele_node_config *config, char *const *variables)
{
    struct names names = {.count = 0};
    struct variable variable;
    bool has_setting = false;
    for (char *const *at = variables; *at != NULL; at++) {
        if (!split(*at, &variable) || !matches(&variable, "KAFKA_*"))
            continue;
        add_name(&names, variable.name);
        has_setting = has_setting || (!is_of_service(&variable) && !is_of_jvm(&variable));
    }
    report_names(config, has_setting ? STELE_LEVEL_WARN : STELE_LEVEL_INFO,
                 "KAFKA_ variables are ignored; begin a setting's name with STELED_, or use the image stele-kafka",
                 &names);
}

void stele_config_read_environment(struct stele_node_config *config, char *const *variables)
{
    struct variable variable;
    char name[NAME_BYTES];
    if (config->is_kafka_image)
        take_kafka_variables(config, variables);
    else
        report_kafka_variables(config, variables);
    for (char *const *at = variables; *at != NULL; at++) {
        if (!split(*at, &variable) || !matches(&variable, "STELED_*") || is_of_service(&variable))
            continue;
        setting_of(&variable, name);
        take(config, &variable, name, variable.value);
    }
}
