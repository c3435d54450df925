#include "takeover/to_stele.h"

#include "base/guard.h"
#include "node/core/context.h"
#include "node/core/fixed_configs.h"
#include "node/core/group_configs.h"
#include "node/core/internal_kinds.h"
#include "node/core/settings.h"
#include "proto/acl.h"
#include "storage/files/checkpoint.h"
#include "takeover/file_settings.h"

#include <string.h>

struct conversion {
    struct stele_takeover *run;
    const struct takeover_plan *plan;
    struct kraft_state *kafka;
    struct stele_image *image;
    bool is_quiet, is_single;
    int configs, quotas;
};

bool stele_takeover_is_single_node(const struct takeover_plan *plan, struct kraft_state *kafka)
{
    bool is_single = plan->voters.count == 1;
    KRAFT_EACH (entry, kafka, KRAFT_BROKER)
        is_single = is_single && entry->record.number == plan->voters.ids[0];
    return is_single;
}

struct stele_uuid stele_takeover_cluster_uuid(const struct takeover_plan *plan, char out_text[STELE_UUID_TEXT_BYTES])
{
    struct stele_uuid id;
    if (stele_uuid_parse(plan->cluster_id, strlen(plan->cluster_id), &id) != STELE_OK || stele_uuid_is_zero(&id))
        id = stele_takeover_derive_id(&plan->takeover_id, -1, 0);
    stele_uuid_text(&id, out_text);
    return id;
}

int64_t stele_takeover_broker_epoch(const struct takeover_plan *plan)
{
    return plan->target.end_offset - 1;
}

struct stele_uuid stele_takeover_directory_id(const struct takeover_plan *plan, int32_t node_id, int position)
{
    return stele_takeover_derive_id(&plan->takeover_id, node_id, position);
}

static void add(struct conversion *work, const struct stele_metadata_record *record, const char *what)
{
    const enum stele_err err = stele_image_apply(work->image, record, stele_env_wall_ms(work->run->env));
    if (err == STELE_NO_MEMORY)
        (void)stele_takeover_check(work->run, err, "allocate", "memory");
    else if (err != STELE_OK)
        takeover_refuse(work->run, "Stele cannot hold %s: delete it in Kafka, or use a mirror", what);
}

static void leave_out(struct conversion *work, struct kraft_entry *entry, const char *text)
{
    entry->is_left_out = true;
    if (!work->is_quiet)
        stele_takeover_report(work->run, STELE_TAKEOVER_LEFT_OUT, "%s", text);
}

static void check_features(struct conversion *work)
{
    static const char *const known[] = {"metadata.version",
                                        "kraft.version",
                                        "transaction.version",
                                        "group.version",
                                        "share.version",
                                        "streams.version",
                                        "eligible.leader.replicas.version"};
    enum { MIGRATING = 1, BEFORE_MIGRATION = 2 };
    const int32_t version = stele_kraft_state_version(work->kafka);
    if ((version < KRAFT_3_3 || version > KRAFT_4_4) && STELE_GUARD(794))
        takeover_refuse(work->run, "metadata.version is %d, and only %d (Kafka 3.3) to %d (Kafka 4.4) are known: %s",
                        (int)version, KRAFT_3_3, KRAFT_4_4,
                        version < KRAFT_3_3 ? "raise it with kafka-features.sh upgrade" : "use a mirror");
    KRAFT_EACH (entry, work->kafka, KRAFT_FEATURE) {
        bool is_known = false;
        for (size_t i = 0; i < STELE_ARRAY_LEN(known); i++)
            is_known = is_known || strcmp(entry->record.name, known[i]) == 0;
        if (!is_known)
            takeover_refuse(work->run, "the feature %s is unknown: disable it with kafka-features.sh, or use a mirror",
                            entry->record.name);
    }
    KRAFT_EACH (entry, work->kafka, KRAFT_ZK_MIGRATION) {
        if ((entry->record.number == MIGRATING || entry->record.number == BEFORE_MIGRATION) && STELE_GUARD(795))
            takeover_refuse(work->run, "the cluster still uses ZooKeeper: finish its migration to KRaft first");
    }
}

static void add_nodes(struct conversion *work)
{
    const struct takeover_plan *plan = work->plan;
    struct stele_voter voters[STELE_REPLICAS_MAX];
    for (int32_t i = 0; i < plan->voters.count; i++)
        voters[i] = (struct stele_voter){.node_id = plan->voters.ids[i],
                                         .directory_id = stele_takeover_directory_id(plan, plan->voters.ids[i], 0),
                                         .host = ""};
    add(work,
        &(struct stele_metadata_record){.kind = STELE_METADATA_VOTERS,
                                        .u.voters = {.voters = voters, .voter_count = (size_t)plan->voters.count}},
        "that many controllers");
    if (work->is_single)
        return;
    KRAFT_EACH (entry, work->kafka, KRAFT_BROKER) {
        const struct stele_node_record node = {.node_id = entry->record.number,
                                               .incarnation_id = plan->takeover_id,
                                               .node_epoch = stele_takeover_broker_epoch(plan),
                                               .rack = "",
                                               .level_min = STELE_METADATA_LEVEL,
                                               .level_max = STELE_METADATA_LEVEL,
                                               .is_fenced = true,
                                               .software_version = "Kafka"};
        add(work, &(struct stele_metadata_record){.kind = STELE_METADATA_NODE, .u.node = node},
            stele_takeover_text(work->run, "broker %d", (int)node.node_id));
    }
}

static void add_topic(struct conversion *work, struct kraft_entry *entry)
{
    const char *name = entry->record.name, *what = stele_takeover_text(work->run, "the topic %s", name);
    const struct stele_topic_record topic = {.name = name,
                                             .topic_id = entry->record.id,
                                             .is_internal =
                                                 stele_internal_kind_named(name, STELE_METADATA_LEVEL) != NULL};
    if (!stele_topic_name_is_legal(name) || strcmp(name, STELE_METADATA_TOPIC_NAME) == 0)
        takeover_refuse(work->run, "%s has an illegal name: delete it in Kafka", what);
    else
        add(work, &(struct stele_metadata_record){.kind = STELE_METADATA_TOPIC, .u.topic = topic}, what);
    if (strcmp(name, "__share_group_state") == 0)
        leave_out(work, entry, "the positions of share groups: __share_group_state stays as an ordinary topic");
}

static void add_partition(struct conversion *work, const struct kraft_record *record)
{
    const struct kraft_partition *from = &record->partition;
    const struct stele_image_topic *topic = stele_image_topic_of(work->image, &record->id);
    struct stele_partition_state state = {.leader_id = STELE_NO_NODE,
                                          .last_leader_id = STELE_NO_NODE,
                                          .leader_epoch = from->leader_epoch + 1,
                                          .partition_epoch = from->partition_epoch + 1,
                                          .replicas = from->replicas};
    if (topic == NULL) /* it was refused */
        return;
    const char *what = stele_takeover_text(work->run, "partition %s-%d", topic->name, (int)record->number);
    if (from->adding.count + from->removing.count > 0 && STELE_GUARD(796))
        takeover_refuse(work->run, "%s is being reassigned: let Kafka finish that, or cancel it", what);
    for (int32_t i = 0; i < from->replicas.count; i++) {
        const int32_t node_id = from->replicas.ids[i];
        if (stele_node_set_has(&from->isr, node_id) || stele_node_set_has(&from->elr, node_id) || !STELE_GUARD(797))
            state.elr.ids[state.elr.count++] = node_id;
        else if (stele_node_set_has(&from->last_known_elr, node_id))
            state.last_known_elr.ids[state.last_known_elr.count++] = node_id;
    }
    if (state.elr.count + state.last_known_elr.count == 0 || state.leader_epoch < 1)
        takeover_refuse(work->run, "%s has no replica that may lead: elect a leader in Kafka", what);
    if (work->is_single && stele_node_set_equal(&state.replicas, &work->plan->voters)) {
        state.leader_id = state.replicas.ids[0];
        state.isr = state.replicas;
        state.elr.count = state.last_known_elr.count = 0;
    }
    const struct stele_metadata_record partition =
        stele_partition_record(STELE_METADATA_LEVEL, &record->id, record->number, &state);
    add(work, &partition, what);
}

static void add_setting(struct conversion *work, enum stele_subject_kind kind, const char *subject, const char *name,
                        const char *value)
{
    struct stele_error error;
    const char *what = stele_takeover_text(work->run, "the config %s of '%s'", name, subject);
    if (stele_node_setting_to_store(&work->run->arena, STELE_METADATA_LEVEL, kind == STELE_SUBJECT_TOPIC, name, &value,
                                    &error) != STELE_OK) {
        takeover_refuse(work->run, "%s: %s", what, error.text);
        return;
    }
    add(work,
        &(struct stele_metadata_record){
            .kind = STELE_METADATA_SETTING,
            .u.setting = {.scope = (int32_t)kind, .subject = subject, .name = name, .value = value}},
        what);
    work->configs++;
}

static bool is_false(const struct stele_setting_row *rows, int count, const struct kraft_record *config)
{
    struct stele_error error;
    int64_t number = 0;
    return stele_settings_topic_number(rows, count, config->name, config->value, &number, &error) == STELE_OK &&
           number == 0;
}

static void add_topic_config(struct conversion *work, struct kraft_entry *entry)
{
    const struct kraft_record *config = &entry->record;
    struct stele_error error = {.err = STELE_OK};
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    if (stele_fixed_config(config->name) != NULL)
        (void)stele_fixed_config_is_dropped(STELE_METADATA_LEVEL, config->name, config->value, &error);
    else
        error.err = stele_settings_check_topic(rows, count, config->name, config->value, &error);
    if (stele_image_topic_named(work->image, config->subject) == NULL)
        leave_out(
            work, entry,
            stele_takeover_text(work->run, "%s of the topic %s, which does not exist", config->name, config->subject));
    else if (strcmp(config->name, "remote.storage.enable") == 0 && !is_false(rows, count, config) && STELE_GUARD(798))
        takeover_refuse(work->run, "the topic %s has records that are only in Kafka's remote storage: use a mirror",
                        config->subject);
    else if (error.err == STELE_OK)
        add_setting(work, STELE_SUBJECT_TOPIC, config->subject, config->name, config->value);
    else if (strcmp(config->name, "message.format.version") == 0 ||
             strcmp(config->name, "message.downconversion.enable") == 0)
        leave_out(work, entry,
                  stele_takeover_text(work->run, "%s of the topic %s: records always have format v2", config->name,
                                      config->subject));
    else
        takeover_refuse(work->run, "the topic %s: %s; change or delete %s with kafka-configs.sh", config->subject,
                        error.text, config->name);
}

static bool may_protect(const char *name)
{
    static const char *const parts[] = {"ssl.",      "sasl.",      "listener",    "principal.",
                                        "password.", "connection", "policy.class"};
    bool does = false;
    for (size_t i = 0; i < STELE_ARRAY_LEN(parts); i++)
        does = does || strstr(name, parts[i]) != NULL;
    return does;
}

/* No message repeats the value, which could be a password. */
static void add_broker_config(struct conversion *work, struct kraft_entry *entry)
{
    const struct kraft_record *config = &entry->record;
    const bool is_default = config->subject[0] == 0;
    const char *owner = is_default ? "all brokers" : stele_takeover_text(work->run, "broker %s", config->subject);
    struct stele_error error;
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const struct stele_setting_row *row = stele_settings_find(rows, count, config->name, false, NULL);
    struct stele_settings *scratch = stele_settings_new(work->run->env->mem, rows, count);
    if (!stele_takeover_check(work->run, scratch != NULL ? STELE_OK : STELE_NO_MEMORY, "allocate", "memory")) {
        stele_settings_free(scratch);
        return;
    }
    const bool is_shared = strcmp(config->name, "min.insync.replicas") == 0;
    if (row != NULL && row->topic_name != NULL && strcmp(row->name, config->name) != 0 && !work->plan->is_of_0_6 &&
        STELE_GUARD(1806))
        leave_out(work, entry,
                  stele_takeover_text(work->run, "%s of %s: Kafka ignores it as a dynamic config, and only applies %s",
                                      config->name, owner, row->name));
    else if (row != NULL && row->is_dynamic && (is_default || !is_shared) &&
             stele_settings_set(scratch, config->name, config->value, "Kafka", &error) == STELE_OK)
        add_setting(work, is_default ? STELE_SUBJECT_CLUSTER : STELE_SUBJECT_NODE, config->subject, config->name,
                    config->value);
    else if ((may_protect(config->name) || row != NULL) && STELE_GUARD(799))
        takeover_refuse(work->run,
                        "Stele would drop the dynamic config %s of %s: move it into server.properties, and delete it "
                        "with kafka-configs.sh",
                        config->name, owner);
    else
        leave_out(work, entry,
                  stele_takeover_text(work->run, "%s of %s: Stele has no such setting", config->name, owner));
    stele_settings_free(scratch);
}

static void add_group_config(struct conversion *work, struct kraft_entry *entry)
{
    const struct kraft_record *config = &entry->record;
    const char *value = config->value;
    const char *what = stele_takeover_text(work->run, "%s of the group %s", config->name, config->subject);
    struct stele_error error = {.err = STELE_NO_MEMORY};
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    struct stele_settings *defaults = stele_settings_new(work->run->env->mem, rows, count);
    const enum stele_err err =
        defaults != NULL ? stele_group_config_to_store(&work->run->arena, defaults, config->name, &value, &error)
                         : STELE_NO_MEMORY;
    stele_settings_free(defaults);
    if (err == STELE_NO_MEMORY) {
        (void)stele_takeover_check(work->run, err, "allocate", "memory");
    } else if (err != STELE_OK) {
        leave_out(work, entry, stele_takeover_text(work->run, "%s: %s", what, error.text));
    } else {
        add(work,
            &(struct stele_metadata_record){.kind = STELE_METADATA_SETTING,
                                            .u.setting = {.scope = STELE_SUBJECT_GROUP,
                                                          .subject = config->subject,
                                                          .name = config->name,
                                                          .value = value}},
            what);
        work->configs++;
    }
}

static void add_configs(struct conversion *work)
{
    KRAFT_EACH (entry, work->kafka, KRAFT_CONFIG) {
        if (entry->record.number == KRAFT_RESOURCE_TOPIC)
            add_topic_config(work, entry);
        else if (entry->record.number == KRAFT_RESOURCE_BROKER)
            add_broker_config(work, entry);
        else if (entry->record.number == KRAFT_RESOURCE_GROUP)
            add_group_config(work, entry);
        else
            leave_out(work, entry,
                      stele_takeover_text(work->run, "%s of '%s': a takeover carries no configs of client metrics",
                                          entry->record.name, entry->record.subject));
    }
    if (stele_image_setting(&work->image->cluster, "min.insync.replicas") == NULL)
        add_setting(work, STELE_SUBJECT_CLUSTER, "", "min.insync.replicas",
                    stele_takeover_text(work->run, "%d", (int)work->plan->min_isr));
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS; i++) {
        if (work->plan->defaults[i] > 0)
            add_setting(work, STELE_SUBJECT_CLUSTER, "", stele_takeover_default_name(i),
                        stele_takeover_text(work->run, "%d", (int)work->plan->defaults[i]));
    }
}

static void add_acl(struct conversion *work, struct kraft_entry *entry)
{
    const struct stele_acl_binding *acl = &entry->record.acl;
    const char *problem = stele_principal_is_group(acl->principal)
                              ? "only a plug-in gives Kafka groups, and Stele takes them from OAuth tokens"
                              : stele_acl_no_match_reason(acl);
    const char *what = stele_takeover_text(work->run, "the ACL of %s from %s on %s %s", acl->principal, acl->host,
                                           stele_resource_type_name(acl->resource_type), acl->name);
    const bool allows = acl->permission == STELE_PERMISSION_ALLOW, is_current = !work->plan->is_of_0_6;
    /* With allow.everyone.if.no.acl.found, an Allow that matches nobody may be what closes its resource. */
    const bool is_kept =
        problem == NULL || (allows && is_current && stele_acl_refusal(acl) == NULL && STELE_GUARD(1807));
    if (is_kept && problem != NULL && !work->is_quiet)
        stele_takeover_report(work->run, STELE_TAKEOVER_NOTE, "%s is kept, although it allowed nothing (%s)", what,
                              problem);
    if (allows && is_current && problem == NULL && stele_acl_host_is_range(acl->host) &&
        stele_kraft_state_version(work->kafka) < KRAFT_4_4 && STELE_GUARD(1808))
        takeover_refuse(work->run,
                        "%s matches no client in this Kafka, and Stele would let that range in: replace it with "
                        "kafka-acls.sh",
                        what);
    else if (is_kept)
        add(work, &(struct stele_metadata_record){.kind = STELE_METADATA_ACL, .u.acl = {.acls = acl, .acl_count = 1}},
            what);
    else if (!allows && STELE_GUARD(800))
        takeover_refuse(work->run,
                        "Stele would not enforce %s, which denies access (%s): replace it with kafka-acls.sh", what,
                        problem);
    else
        leave_out(work, entry,
                  stele_takeover_text(work->run,
                                      "%s (%s); with allow.everyone.if.no.acl.found, the resource is open to everyone "
                                      "unless another ACL covers it",
                                      what, problem));
}

static void add_quota(struct conversion *work, struct kraft_entry *entry)
{
    const struct kraft_quota *from = &entry->record.quota;
    const char *what = stele_takeover_text(work->run, "the quota %s of %s", entry->record.name, entry->record.subject);
    const bool is_producer = strcmp(entry->record.name, "producer_byte_rate") == 0;
    if (from->is_foreign || (!is_producer && strcmp(entry->record.name, "consumer_byte_rate") != 0) ||
        !(from->value >= 1)) {
        leave_out(work, entry,
                  stele_takeover_text(work->run, "%s: Stele limits only byte rates of users and clients", what));
        return;
    }
    const struct stele_quota_record *before =
        stele_security_quota(&work->image->security.tables, from->user, from->client_id);
    struct stele_quota_record quota = before != NULL ? *before : (struct stele_quota_record){.user = NULL};
    quota.user = from->user;
    quota.client_id = from->client_id;
    *(is_producer ? &quota.producer_byte_rate : &quota.consumer_byte_rate) =
        from->value < (double)INT64_MAX ? (int64_t)from->value : INT64_MAX;
    add(work, &(struct stele_metadata_record){.kind = STELE_METADATA_QUOTA, .u.quota = quota}, what);
    work->quotas++;
}

static void add_security(struct conversion *work)
{
    KRAFT_EACH (entry, work->kafka, KRAFT_ACL)
        add_acl(work, entry);
    KRAFT_EACH (entry, work->kafka, KRAFT_QUOTA)
        add_quota(work, entry);
    KRAFT_EACH (entry, work->kafka, KRAFT_SCRAM)
        add(work, &(struct stele_metadata_record){.kind = STELE_METADATA_SCRAM, .u.scram = entry->record.scram},
            stele_takeover_text(work->run, "the SCRAM credential of %s", entry->record.name));
    KRAFT_EACH (entry, work->kafka, KRAFT_TOKEN)
        leave_out(work, entry,
                  stele_takeover_text(work->run, "a delegation token of %s: Stele has none", entry->record.subject));
}

static void report_kept(const struct conversion *work)
{
    const struct stele_image *image = work->image;
    stele_takeover_report(work->run, STELE_TAKEOVER_KEPT, "cluster id %s, at metadata.version %d",
                          work->plan->cluster_id, (int)stele_kraft_state_version(work->kafka));
    stele_takeover_report(work->run, STELE_TAKEOVER_KEPT, "topics: %d, with their ids; partitions: %lld; configs: %d",
                          stele_image_topic_count(image), (long long)image->tally.known, work->configs);
    stele_takeover_report(work->run, STELE_TAKEOVER_KEPT, "SCRAM credentials: %zu; ACLs: %zu; quotas: %d",
                          image->security.tables.verifiers.count, image->security.tables.acls.count, work->quotas);
    stele_takeover_report(work->run, STELE_TAKEOVER_KEPT,
                          "groups, offsets and transactions; the next producer id is %lld",
                          (long long)image->next_producer_id);
}

void stele_takeover_to_stele(const struct takeover_plan *plan, struct kraft_state *kafka, bool is_quiet,
                             struct stele_image *image)
{
    struct conversion work = {.run = kafka->run, .plan = plan, .kafka = kafka, .image = image, .is_quiet = is_quiet};
    const struct stele_format_record format = {
        .format = "stele", .level = STELE_METADATA_LEVEL, .cluster_id = plan->cluster_id};
    work.is_single = stele_takeover_is_single_node(plan, kafka);
    check_features(&work);
    add(&work, &(struct stele_metadata_record){.kind = STELE_METADATA_FORMAT, .u.format = format}, "the cluster id");
    add_nodes(&work);
    KRAFT_EACH (entry, kafka, KRAFT_TOPIC)
        add_topic(&work, entry);
    KRAFT_EACH (entry, kafka, KRAFT_PARTITION)
        add_partition(&work, &entry->record);
    add_configs(&work);
    add_security(&work);
    KRAFT_EACH (entry, kafka, KRAFT_PRODUCER_IDS)
        add(&work,
            &(struct stele_metadata_record){.kind = STELE_METADATA_PRODUCER_IDS,
                                            .u.producer_ids.next_producer_id = entry->record.long_number},
            "the producer ids");
    if (!is_quiet)
        report_kept(&work);
}
