/* The users of Kafka's JAAS line for PLAIN. No message repeats a value, which holds passwords. */
#include "base/properties.h"
#include "base/settings_scope.h"
#include "host/client/jaas.h"
#include "host/config/config.h"
#include "node/core/login_config.h"
#include "node/core/placeholder.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define PREFIX "listener.name."
#define SUFFIX ".sasl.jaas.config"
#define MODULE "org.apache.kafka.common.security.plain.PlainLoginModule"

struct users {
    struct stele_node_config *config;
    const char *setting, *origin;
    char lines[STELE_PROPERTY_VALUE_BYTES];
    size_t bytes;
};

/* The options username and password are for Kafka's connections to other brokers. */
static const char *take_option(void *arg, const char *name, const char *value)
{
    static const char start[] = "user_";
    struct users *users = arg;
    struct stele_credentials parsed;
    if (strncmp(name, start, strlen(start)) != 0)
        return NULL;
    name += strlen(start);
    if (strpbrk(name, "=\r\n") != NULL || name[0] == '#' || strpbrk(value, "\r\n") != NULL)
        return "a user name has = or begins with #, or there is a line break in a name or password";
    char *line = users->lines + users->bytes;
    const size_t room = sizeof(users->lines) - users->bytes;
    const size_t bytes = (size_t)snprintf(line, room, "%s=%s\n", name, value);
    if (bytes >= room)
        return "it has too many users; create them with stele user create, and remove the line";
    users->bytes += bytes;
    const char *problem = stele_credentials_line(line, bytes - 1, &parsed);
    stele_wipe(&parsed, sizeof(parsed));
    if (problem == NULL && stele_has_placeholder(value))
        stele_config_report(users->config, STELE_LEVEL_WARN, users->origin,
                            "%.150s: user %.100s cannot log in, because its password has a placeholder ${...}, which "
                            "Stele does not replace: write the password itself, or give the line in an environment "
                            "variable",
                            users->setting, name);
    return problem;
}

bool stele_config__take_plain(struct stele_node_config *config, const char *name, const char *value, const char *origin)
{
    struct users users = {.config = config, .setting = name, .origin = origin};
    struct stele_error error = {.text = "out of memory"};
    char scope[STELE_LISTENER_NAME_BYTES + sizeof(".plain")];
    if (strstr(name, STELE_PLAIN_USERS_SETTING) != NULL) {
        stele_config_report(config, STELE_LEVEL_ERROR, origin,
                            "%.150s is refused: it cannot be set; write " PREFIX "NAME.plain" SUFFIX, name);
        return true;
    }
    if (fnmatch(PREFIX "?*.plain" SUFFIX, name, 0) != 0 || fnmatch(MODULE "[ \t\r\n]*", value, 0) != 0)
        return false;
    (void)snprintf(scope, sizeof(scope), "%.*s", (int)(strlen(name) - strlen(PREFIX SUFFIX)), name + strlen(PREFIX));
    const char *problem = stele_jaas_each_option(value, take_option, &users);
    if (problem == NULL && users.bytes == 0)
        problem = "it has no option user_NAME=\"PASSWORD\"; remove the line to let the stored users log in with PLAIN";
    struct stele_settings *values = problem == NULL ? stele_settings_scope(config->settings, scope) : NULL;
    if (problem == NULL && (values == NULL || stele_settings_set(values, STELE_PLAIN_USERS_SETTING, users.lines, origin,
                                                                 &error) != STELE_OK))
        problem = "its users cannot be stored";
    stele_wipe(&users, sizeof(users));
    stele_wipe(&error, sizeof(error));
    if (problem != NULL)
        stele_config_report(config, STELE_LEVEL_ERROR, origin, "%.150s is refused: %s", name, problem);
    return true;
}
