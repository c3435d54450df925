/* libstele: settings of the cluster, nodes, topics and groups. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_CONFIGS_H
#define STELE_STELE_ADMIN_CONFIGS_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The kinds of resource that have settings. */
enum { STELE_CONFIG_NODE = 0, STELE_CONFIG_CLUSTER = 1, STELE_CONFIG_TOPIC = 2, STELE_CONFIG_GROUP = 3 };
/* The origin of a value, from the lowest precedence to the highest: the default; the node's file, arguments or
 * environment; a dynamic setting of the cluster, the node, or the topic or group. */
enum {
    STELE_CONFIG_OF_DEFAULT = 0,
    STELE_CONFIG_OF_START = 1,
    STELE_CONFIG_OF_CLUSTER = 2,
    STELE_CONFIG_OF_NODE = 3,
    STELE_CONFIG_OF_TOPIC = 4,
    STELE_CONFIG_OF_GROUP = 5
};
/* What to ask for besides names and values. */
enum { STELE_CONFIG_WITH_DOC = 1, STELE_CONFIG_WITH_HISTORY = 2 };

struct stele_config_setting {
    const char *name;
    const char *value;         /* NULL: none */
    int origin;                /* STELE_CONFIG_OF_ */
    const char *origin_detail; /* "--set", a file and line, "" */
    const char *default_value; /* NULL: none */
    bool is_dynamic;           /* may change at run time */
    const char *doc;           /* "" unless asked for */
    const char *warning;       /* a warning based on the measured write rates; "": none */
};

struct stele_config_change {
    int64_t time_ms;
    int kind; /* STELE_CONFIG_ */
    const char *subject;
    const char *name;
    const char *value; /* NULL: the override was removed */
};

struct stele_config {
    size_t setting_count;
    const struct stele_config_setting *const *settings;
    size_t change_count;
    const struct stele_config_change *const *changes; /* oldest first */
};

/** Describes the settings of the topic or group `subject`; the group need not exist. For the cluster or the responding
 * node, `subject` is "". `names` is a NULL-terminated list, or NULL for all settings. `with` is a sum of
 * STELE_CONFIG_WITH_ flags. */
STELE_EXPORT struct stele_result stele_config_describe(struct stele_client *client, int kind, const char *subject,
                                                       const char *const *names, unsigned with,
                                                       struct stele_config **out_config);
STELE_EXPORT void stele_config_free(struct stele_config *config);
/** Changes the settings atomically. A NULL value removes the override. With `is_check`, it only validates the
 * change. */
STELE_EXPORT struct stele_result stele_config_alter(struct stele_client *client, int kind, const char *subject,
                                                    const struct stele_setting *settings, bool is_check);

/** A value that applies in place of a changed setting. */
struct stele_config_shadow {
    const char *changed;       /* the name that was set or unset */
    const char *name, *value;  /* what wins, as it was set */
    int origin;                /* STELE_CONFIG_OF_ */
    const char *origin_detail; /* "--set", a file and line, "" */
    const char *subject;       /* a topic, a node id, or "" for the cluster */
    int32_t more_topics;       /* further topics that set `name` and are not listed */
};

struct stele_config_shadows {
    size_t shadow_count;
    const struct stele_config_shadow *const *shadows;
    size_t unchecked_count;
    const int32_t *unchecked_nodes; /* their start-up configuration could not be checked */
};

/** Like stele_config_alter, and reports the values that shadow the change: synonyms, node and topic overrides, and
 * start-up values. It may query each node, for up to 5 seconds each. The report needs a controller of release 0.4 or
 * later. On success the caller frees *out_shadows. If memory runs out, the change may have been applied. */
STELE_EXPORT struct stele_result stele_config_alter_with_shadows(struct stele_client *client, int kind,
                                                                 const char *subject,
                                                                 const struct stele_setting *settings, bool is_check,
                                                                 struct stele_config_shadows **out_shadows);
STELE_EXPORT void stele_config_shadows_free(struct stele_config_shadows *shadows);

#ifdef __cplusplus
}
#endif

#endif
