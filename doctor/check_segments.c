/* Topics with too many small segments, and the settings that cause them.
 *
 * Only the tightest of three limits rolls a segment, and raising it exposes the next. So once a topic has too many
 * segments, every limit that is too low is reported. A value that the topics inherit gives one finding for all. */
#include "doctor/rules.h"

enum {
    SEGMENTS_MANY = 100,        /* of one partition */
    SEGMENTS_SEVERAL = 25,      /* of one partition, if ... */
    TOPIC_SEGMENTS_MANY = 1000, /* ... the topic has so many, over all replicas */
    RECENT_ROLLS_MANY = 25,
    SEGMENTS_PER_RETENTION = 10, /* larger segments would keep much more than retention asks for */
    TIME_ENTRY_BYTES = 12
};

static const int64_t small_bytes = 64 * STELE_MIB;

enum cause { BY_TIME, BY_SIZE, BY_INDEX, CAUSE_COUNT };

static const struct {
    const char *rule, *topic_setting, *node_setting;
    int64_t default_value;
} causes[CAUSE_COUNT] = {
    [BY_TIME] = {"short_roll_time", "segment.ms", "log.roll.ms", 168 * STELE_HOUR_MS},
    [BY_SIZE] = {"small_segment_size", "segment.bytes", "log.segment.bytes", 1024 * STELE_MIB},
    [BY_INDEX] = {"low_index_limit", "segment.index.bytes", "log.index.size.max.bytes", 10 * STELE_MIB},
};

/* The topics that have one cause from one place. */
struct culprit {
    struct stele_subjects topics;
    const struct stele_survey_replica *worst;
    int64_t segments; /* of all their replicas */
    int64_t advised;  /* the lowest of the topics' */
};

static int64_t value_of(const struct stele_replica_health *log, enum cause cause)
{
    return cause == BY_TIME ? log->segment_ms : cause == BY_SIZE ? log->segment_bytes : log->segment_index_bytes;
}

static int64_t advised_value(const struct stele_replica_health *log, enum cause cause)
{
    int64_t retention = cause == BY_TIME ? log->retention_ms : cause == BY_SIZE ? log->retention_bytes : -1;
    if (!log->is_deleting || retention < 0)
        return causes[cause].default_value;
    return stele_min_i64(causes[cause].default_value, retention / SEGMENTS_PER_RETENTION);
}

/* The least log that fills the time index, which has the larger entries. */
static int64_t index_reach(const struct stele_replica_health *log)
{
    return stele_min_i64(stele_max_i64(log->segment_index_bytes, 0), INT32_MAX) / TIME_ENTRY_BYTES *
           stele_min_i64(stele_max_i64(log->index_interval_bytes, 1), INT32_MAX);
}

static bool is_too_low(const struct stele_replica_health *log, enum cause cause)
{
    int64_t value = value_of(log, cause);
    if (advised_value(log, cause) / 2 < value)
        return false;
    if (cause == BY_INDEX)
        return index_reach(log) <
               stele_min_i64(small_bytes, stele_max_i64(log->segment_bytes, advised_value(log, BY_SIZE)));
    return value < (cause == BY_TIME ? STELE_HOUR_MS : small_bytes);
}

static const char *describe_worst(struct stele_survey *survey, const struct stele_survey_replica *worst)
{
    const struct stele_replica_health *log = worst->health;
    return stele_rule_text(survey, "%s/%d has %d segments of %s on average", log->topic, (int)log->partition,
                           (int)log->segments, stele_rule_size(survey, log->bytes / log->segments));
}

static void report_cause(struct stele_survey *survey, enum cause cause, const struct culprit *culprit,
                         bool is_inherited)
{
    const struct stele_replica_health *log = culprit->worst->health;
    const struct stele_doctor_node *node = culprit->worst->node;
    const char *name = is_inherited ? causes[cause].node_setting : causes[cause].topic_setting;
    const struct stele_described_setting *setting = is_inherited ? stele_survey_setting(node, name) : NULL;
    bool is_of_node = setting != NULL && setting->origin == STELE_SETTING_OF_NODE;
    const char *(*unit)(struct stele_survey *, int64_t) = cause == BY_TIME ? stele_rule_span : stele_rule_size;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_SEGMENTS, causes[cause].rule, STELE_SEVERITY_WARNING, is_of_node ? node->id : -1,
        "%s=%lld is too low for %s, with %lld segments on all nodes", name, (long long)value_of(log, cause),
        culprit->topics.count == 1 ? stele_rule_text(survey, "topic %s", log->topic)
                                   : stele_rule_count(survey, culprit->topics.count, "topic"),
        (long long)culprit->segments);
    finding->weight = culprit->segments;
    stele_rule_cause(survey, finding, "%s. A segment rolls %s %s. The value is set %s.",
                     describe_worst(survey, culprit->worst),
                     cause == BY_TIME   ? "after"
                     : cause == BY_SIZE ? "at"
                                        : "when its index is full, which can be after",
                     unit(survey, cause == BY_INDEX ? index_reach(log) : value_of(log, cause)),
                     !is_inherited                               ? "on the topic"
                     : is_of_node                                ? stele_rule_text(survey, "on node %d", (int)node->id)
                     : setting == NULL                           ? "on the nodes"
                     : setting->origin == STELE_SETTING_OF_START ? "in the nodes' start-up configuration"
                                                                 : "for the cluster");
    stele_rule_subjects(survey, finding, &culprit->topics);
    const char *text =
        stele_rule_text(survey, "Raise it to %s. This needs no restart.", unit(survey, culprit->advised));
    const char *change = stele_rule_text(survey, "%s=%lld", name, (long long)culprit->advised);
    const char *mirror = is_inherited || cause == BY_INDEX ? NULL : stele_survey_topic(survey, log->topic)->mirror;
    if (mirror != NULL) /* the topic refuses the change */
        stele_rule_fix(
            survey, finding, STELE_FIX_STELE,
            stele_rule_text(survey, "The topic is mirrored, so set %s at the source that this shows.", change),
            "mirror status %s", stele_rule_argument(survey, mirror));
    else if (is_of_node)
        stele_rule_fix_at(survey, finding, node, text, stele_rule_text(survey, "config set --node %s", change));
    else if (is_inherited)
        stele_rule_fix(survey, finding, STELE_FIX_STELE, text, "config set --cluster %s", change);
    else
        stele_rule_fix(survey, finding, STELE_FIX_STELE, text, "config set --topic %s %s",
                       stele_rule_quote(survey, log->topic), change);
}

static void report_leftover(struct stele_survey *survey, const struct culprit *culprit)
{
    const struct stele_replica_health *log = culprit->worst->health;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_SEGMENTS, "many_segments", STELE_SEVERITY_INFO, -1, "There are %lld small segments in %s",
        (long long)culprit->segments, stele_rule_count(survey, culprit->topics.count, "topic"));
    stele_rule_cause(survey, finding,
                     "%s. The present limits do not explain that; segments from earlier settings stay until retention "
                     "or compaction removes them.",
                     describe_worst(survey, culprit->worst));
    stele_rule_subjects(survey, finding, &culprit->topics);
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "See why each segment rolled, and when it will be deleted.",
                   "log explain %s",
                   stele_rule_argument(survey, stele_rule_text(survey, "%s/%d", log->topic, (int)log->partition)));
}

static void blame(struct stele_survey *survey, struct culprit *culprit, const struct stele_survey_replica *worst,
                  int64_t segments, int64_t advised)
{
    culprit->advised = culprit->worst == NULL ? advised : stele_min_i64(culprit->advised, advised);
    if (culprit->worst == NULL || worst->health->segments > culprit->worst->health->segments)
        culprit->worst = worst;
    culprit->segments += segments;
    stele_subjects_add(survey, &culprit->topics, worst->health->topic, -1);
}

/* The replica with the most small segments, if the topic has too many; otherwise NULL. */
static const struct stele_survey_replica *worst_of(const struct stele_survey_replica *replicas, size_t count,
                                                   int64_t *out_segments)
{
    const struct stele_survey_replica *worst = NULL;
    bool rolls_often = false;
    *out_segments = 0;
    for (size_t i = 0; i < count; i++) {
        const struct stele_replica_health *log = replicas[i].health;
        *out_segments += log->segments;
        if (log->segments < SEGMENTS_SEVERAL || log->bytes / log->segments >= small_bytes)
            continue;
        rolls_often = rolls_often || (log->recent_segments >= RECENT_ROLLS_MANY &&
                                      log->recent_ms / log->recent_segments < STELE_MINUTE_MS);
        if (worst == NULL || log->segments > worst->health->segments)
            worst = &replicas[i];
    }
    return worst != NULL &&
                   (rolls_often || worst->health->segments >= SEGMENTS_MANY || *out_segments >= TOPIC_SEGMENTS_MANY)
               ? worst
               : NULL;
}

void stele_check_segments(struct stele_survey *survey)
{
    struct culprit inherited[CAUSE_COUNT] = {{.worst = NULL}}, leftover = {.worst = NULL};
    stele_rule_skip_without_replicas(survey, STELE_CHECK_SEGMENTS, "the segments");
    if (survey->facts->topics == NULL) {
        stele_rule_skip(survey, STELE_CHECK_SEGMENTS, "the segment settings, because no node listed the topics");
        return;
    }
    for (size_t first = 0, end; first < survey->replica_count; first = end) {
        int64_t segments = 0;
        bool has_cause = false;
        end = stele_survey_topic_end(survey, first);
        const struct stele_survey_replica *worst = worst_of(&survey->replicas[first], end - first, &segments);
        const struct stele_described_topic *topic =
            worst != NULL ? stele_survey_topic(survey, worst->health->topic) : NULL;
        for (enum cause cause = 0; topic != NULL && cause < CAUSE_COUNT; cause++) {
            struct culprit own = {.worst = NULL};
            if (!is_too_low(worst->health, cause))
                continue;
            bool is_own = stele_survey_override(topic, causes[cause].topic_setting) != NULL;
            blame(survey, is_own ? &own : &inherited[cause], worst, segments, advised_value(worst->health, cause));
            if (is_own)
                report_cause(survey, cause, &own, false);
            has_cause = true;
        }
        if (topic != NULL && !has_cause && worst->health->segments >= SEGMENTS_MANY && segments >= TOPIC_SEGMENTS_MANY)
            blame(survey, &leftover, worst, segments, 0);
    }
    for (enum cause cause = 0; cause < CAUSE_COUNT; cause++) {
        if (inherited[cause].worst != NULL)
            report_cause(survey, cause, &inherited[cause], true);
    }
    if (leftover.worst != NULL)
        report_leftover(survey, &leftover);
}
