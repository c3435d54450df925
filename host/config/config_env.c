/* The environment: the STELED_ variables, and the KAFKA_ ones, which only the image for Kafka's users obeys. */
#include "host/config/config.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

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
    for (size_t i = 0; i < STELE_ARRAY_LEN(patterns); i++) {
        if (matches(variable, patterns[i]))
            return true;
    }
    return false;
}

/* An underscore is a dot. After KAFKA_, two are an underscore and three a hyphen. */
static void setting_of(const struct variable *variable, char out_name[NAME_BYTES])
{
    const size_t run_max = matches(variable, "KAFKA_*") ? 3 : 1;
    for (const char *at = strchr(variable->name, '_') + 1; *at != 0;) {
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

/* Kafka trims its values, and a block of YAML ends with a line break. */
static void take_trimmed(struct stele_node_config *config, const struct variable *variable, const char *name)
{
    static const char blanks[] = " \t\r\n";
    char trimmed[8192];
    const char *value = variable->value + strspn(variable->value, blanks);
    size_t bytes = strlen(value);
    while (bytes > 0 && strchr(blanks, value[bytes - 1]) != NULL)
        bytes--;
    if (bytes < sizeof(trimmed)) {
        (void)snprintf(trimmed, sizeof(trimmed), "%.*s", (int)bytes, value);
        value = trimmed;
    }
    take(config, variable, name, value);
}

static void take_kafka_variables(struct stele_node_config *config, char *const *variables)
{
    struct names of_jvm = {.count = 0};
    struct variable variable;
    char name[NAME_BYTES];
    for (char *const *at = variables; *at != NULL; at++) {
        if (!split(*at, &variable) || is_of_service(&variable))
            continue;
        if (is_of_jvm(&variable)) {
            add_name(&of_jvm, variable.name);
        } else if (matches(&variable, "CLUSTER_ID")) {
            take_trimmed(config, &variable, "advertised.cluster.id");
        } else if (matches(&variable, "KAFKA_*")) {
            setting_of(&variable, name);
            take_trimmed(config, &variable, name);
        }
    }
    report_names(config, STELE_LEVEL_INFO, "these variables are ignored, because there is no JVM", &of_jvm);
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
