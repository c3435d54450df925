/* libstele: settings of the cluster, nodes, topics and groups. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_CONFIGS_H
#define STELE_STELE_ADMIN_CONFIGS_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What settings are of. */
enum { STELE_CONFIG_NODE = 0, STELE_CONFIG_CLUSTER = 1, STELE_CONFIG_TOPIC = 2, STELE_CONFIG_GROUP = 3 };
/* Where a value comes from, the weakest first: the default, the start of the node (file, argument, environment), a
 * change at run time for the cluster, for the node, for the topic or the group. */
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
    const char *warning;       /* "" or what the rates measured say of it */
};

struct stele_config_change {
    int64_t time_ms;
    int kind; /* STELE_CONFIG_ */
    const char *subject;
    const char *name;
    const char *value; /* NULL: back to what it was without */
};

struct stele_config {
    size_t setting_count;
    const struct stele_config_setting *const *settings;
    size_t change_count;
    const struct stele_config_change *const *changes; /* oldest first */
};

/** Settings of a topic or a group, or with subject "" of the node that answers or of the cluster. The group need not
 * exist. `names` ends with NULL; NULL itself: all. `with`: STELE_CONFIG_WITH_ values added up. */
STELE_EXPORT struct stele_result stele_config_describe(struct stele_client *client, int kind, const char *subject,
                                                       const char *const *names, unsigned with,
                                                       struct stele_config **out_config);
STELE_EXPORT void stele_config_free(struct stele_config *config);
/** Changes all of them or none; value NULL takes a setting back to what it is without. is_check: says what would
 * happen and changes nothing. */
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

/** Like stele_config_alter, and reports the values that shadow the change: synonyms, node and topic overrides, start-up
 * values. It may query each node, for up to 5 seconds each. A controller of release 0.3 reports none. On success the
 * caller frees *out_shadows. If memory runs out, the change may have been applied. */
STELE_EXPORT struct stele_result stele_config_alter_with_shadows(struct stele_client *client, int kind,
                                                                 const char *subject,
                                                                 const struct stele_setting *settings, bool is_check,
                                                                 struct stele_config_shadows **out_shadows);
STELE_EXPORT void stele_config_shadows_free(struct stele_config_shadows *shadows);

#ifdef __cplusplus
}
#endif

#endif
