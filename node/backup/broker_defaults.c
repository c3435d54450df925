#include "node/backup/broker_defaults.h"

#include "node/controller/cordon.h"
#include "node/core/settings.h"

#include <string.h>

enum { TIMEOUT_MS = 2000 };

static bool is_only_controller(const struct stele_active *active)
{
    return strcmp(stele_settings_text(active->node->settings, "process.roles"), "controller") == 0;
}

static int64_t version_of(const struct stele_image *image)
{
    return image->member_records + image->setting_records;
}

/* NULL: no memory, or a value that this release does not know. */
static struct stele_settings *settings_of(struct stele_mem *mem,
                                          const struct stele_describe_settings_response *response)
{
    int count = 0;
    struct stele_error error;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    struct stele_settings *settings = stele_settings_new(mem, rows, count);
    for (size_t i = 0; i < response->setting_count && settings != NULL; i++) {
        const struct stele_described_setting *setting = &response->settings[i];
        const struct stele_setting_row *row = stele_settings_find(rows, count, setting->name, false, NULL);
        if (row == NULL || row->topic_name == NULL || setting->origin != STELE_SETTING_OF_START ||
            setting->value == NULL)
            continue;
        if (stele_settings_set(settings, setting->name, setting->value, "a broker", &error) != STELE_OK) {
            stele_settings_free(settings);
            return NULL;
        }
    }
    return settings;
}

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_broker_defaults *defaults = *(struct stele_broker_defaults **)stele_routed_call_data(call);
    struct stele_settings *settings =
        answer != NULL && answer->response->body.describe_settings.err == STELE_OK
            ? settings_of(call->shard->env->mem, &answer->response->body.describe_settings)
            : NULL;
    if (settings != NULL) {
        stele_settings_free(defaults->settings);
        defaults->settings = settings;
        defaults->version = defaults->asked_version;
    }
    defaults->done(defaults);
}

bool stele_broker_defaults_ask(struct stele_broker_defaults *defaults, struct stele_active *active,
                               void (*done)(struct stele_broker_defaults *defaults))
{
    const struct stele_image *image = &active->mlog->image;
    const struct stele_image_member *broker = image->members;
    if (!is_only_controller(active) || (defaults->settings != NULL && defaults->version == version_of(image)))
        return false;
    while (broker != NULL && (broker->is_fenced || stele_node_is_only_controller(broker)))
        broker = broker->next;
    struct stele_routed_call *call =
        broker != NULL ? stele_routed_call_new(active->shard, STELE_MEM_NODE, sizeof(struct stele_broker_defaults *))
                       : NULL;
    if (call == NULL)
        return false;
    *(struct stele_broker_defaults **)stele_routed_call_data(call) = defaults;
    defaults->done = done;
    defaults->asked_version = version_of(image);
    call->request.header.api = STELE_API_DESCRIBE_SETTINGS;
    call->request.body.describe_settings =
        (struct stele_describe_settings_request){.kind = STELE_SUBJECT_NODE, .subject = ""};
    call->target.node_id = broker->node_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = TIMEOUT_MS;
    call->done = responded;
    stele_routed_call_send(call, &defaults->calls);
    return true;
}

/* A restore lays the defaults over the cluster's settings, so older ones must not undo a change of those. */
const struct stele_settings *stele_broker_defaults_of(struct stele_broker_defaults *defaults,
                                                      const struct stele_active *active)
{
    const struct stele_image *image = &active->mlog->image;
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    if (!is_only_controller(active))
        return active->node->settings;
    for (int i = 0; defaults->settings != NULL && i < image->cluster.count; i++) {
        if (stele_settings_find(rows, count, image->cluster.names[i], false, NULL) != NULL)
            stele_settings_unset(defaults->settings, image->cluster.names[i]);
    }
    return defaults->settings;
}

void stele_broker_defaults_hurry(struct stele_broker_defaults *defaults)
{
    stele_routed_calls_expire(&defaults->calls);
}

void stele_broker_defaults_deinit(struct stele_broker_defaults *defaults)
{
    stele_routed_calls_cancel(&defaults->calls);
    stele_settings_free(defaults->settings);
    defaults->settings = NULL;
}
