#include "cli/cluster/plan_file.h"

#include "base/sort.h"
#include "cli/records/input.h"

#include <cjson/cJSON.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLANKS " \t\r\n"

/* Always false. */
STELE_PRINTF(2, 3) static bool fail(struct stele_plan_file *plan, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(plan->error, sizeof(plan->error), format, arguments);
    va_end(arguments);
    return false;
}

/* NULL: see plan->error. */
static struct stele_plan_entry *add_entry(struct stele_plan_file *plan)
{
    if (plan->count == STELE_PLAN_PARTITIONS_MAX) {
        (void)fail(plan, "the plan has more than %d partitions; split it", STELE_PLAN_PARTITIONS_MAX);
        return NULL;
    }
    if ((plan->count & (plan->count - 1)) == 0) { /* the capacity doubles */
        struct stele_plan_entry *larger = realloc(plan->entries, (2 * plan->count + 1) * sizeof(*larger));
        if (larger == NULL) {
            (void)fail(plan, "out of memory");
            return NULL;
        }
        plan->entries = larger;
    }
    plan->entries[plan->count] = (struct stele_plan_entry){.replica_count = 0};
    return &plan->entries[plan->count++];
}

/* A list */

static bool take_nodes(const char *text, struct stele_plan_entry *entry)
{
    while (entry->replica_count < STELE_PLAN_REPLICAS_MAX) {
        char word[16];
        int64_t node_id = 0;
        const size_t bytes = strcspn(text, ",");
        (void)snprintf(word, sizeof(word), "%.*s", bytes < sizeof(word) ? (int)bytes : 0, text);
        if (!stele_cli_number(word, 0, INT32_MAX, &node_id))
            return false;
        entry->replicas[entry->replica_count++] = (int32_t)node_id;
        if (text[bytes] == 0)
            return true;
        text += bytes + 1;
    }
    return false;
}

static bool take_word(struct stele_plan_file *plan, const char *word, bool needs_replicas)
{
    char name[300];
    const size_t bytes = strcspn(word, "=");
    struct stele_plan_entry *entry = add_entry(plan);
    if (entry == NULL)
        return false;
    (void)snprintf(name, sizeof(name), "%.*s", bytes < sizeof(name) ? (int)bytes : 0, word);
    if (stele_cli_partition(name, &entry->name) && entry->name.partition >= 0 &&
        (word[bytes] == 0 ? !needs_replicas : take_nodes(word + bytes + 1, entry)))
        return true;
    return fail(plan, "%.300s: want %s", word,
                needs_replicas ? "TOPIC/PARTITION=NODE,NODE... with the preferred leader first" : "TOPIC/PARTITION");
}

static bool read_list(struct stele_plan_file *plan, char *text, bool needs_replicas)
{
    for (char *at = text + strspn(text, BLANKS); *at != 0; at += strspn(at, BLANKS)) {
        char *word = at;
        at += strcspn(at, word[0] == '#' ? "\r\n" : BLANKS);
        if (*at != 0)
            *at++ = 0;
        if (word[0] != '#' && !take_word(plan, word, needs_replicas))
            return false;
    }
    return true;
}

/* JSON */

static bool take_id(const cJSON *item, int32_t *out_id)
{
    if (!cJSON_IsNumber(item) || item->valuedouble < 0 || item->valuedouble > INT32_MAX)
        return false;
    *out_id = (int32_t)item->valuedouble;
    return (double)*out_id >= item->valuedouble;
}

/* These return what is wrong, or NULL. */

static const char *take_replicas(const cJSON *list, struct stele_plan_entry *entry)
{
    static const char shape[] = "\"replicas\" must be a list of 1 to 32 node ids, without quotes";
    for (const cJSON *item = cJSON_IsArray(list) ? list->child : NULL; item != NULL; item = item->next) {
        if (entry->replica_count == STELE_PLAN_REPLICAS_MAX || !take_id(item, &entry->replicas[entry->replica_count++]))
            return shape;
    }
    return entry->replica_count == 0 ? shape : NULL;
}

static const char *take_directories(const cJSON *list, struct stele_plan_entry *entry)
{
    static const char shape[] = "\"log_dirs\" must have one item for each replica: \"any\" or a log directory";
    if (list == NULL || cJSON_IsNull(list))
        return NULL;
    if (!cJSON_IsArray(list) || (size_t)cJSON_GetArraySize(list) != entry->replica_count)
        return shape;
    char **to = entry->directories;
    for (const cJSON *item = list->child; item != NULL; item = item->next, to++) {
        if (!cJSON_IsString(item) || item->valuestring[0] == 0)
            return shape;
        if (strcmp(item->valuestring, "any") == 0)
            continue;
        *to = strdup(item->valuestring);
        if (*to == NULL)
            return "out of memory";
    }
    return NULL;
}

static const char *take_partition(const cJSON *object, struct stele_plan_entry *entry)
{
    const cJSON *topic = cJSON_GetObjectItemCaseSensitive(object, "topic");
    const cJSON *directories = cJSON_GetObjectItemCaseSensitive(object, "log_dirs");
    if (!cJSON_IsString(topic) || topic->valuestring[0] == 0 || strlen(topic->valuestring) >= sizeof(entry->name.topic))
        return "\"topic\" must be the name of a topic";
    memcpy(entry->name.topic, topic->valuestring, strlen(topic->valuestring) + 1);
    if (!take_id(cJSON_GetObjectItemCaseSensitive(object, "partition"), &entry->name.partition))
        return "\"partition\" must be a whole number from 0, without quotes";
    const char *problem = take_replicas(cJSON_GetObjectItemCaseSensitive(object, "replicas"), entry);
    /* A misspelt or repeated member would be ignored, and part of the plan with it. */
    if (problem == NULL && cJSON_GetArraySize(object) != 3 + (directories != NULL))
        return "it may have only \"topic\", \"partition\", \"replicas\" and \"log_dirs\", each once";
    return problem != NULL ? problem : take_directories(directories, entry);
}

static bool take_root(struct stele_plan_file *plan, const cJSON *root)
{
    const cJSON *version = cJSON_GetObjectItemCaseSensitive(root, "version");
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(root, "partitions");
    int32_t number = 1;
    if (version != NULL && (!take_id(version, &number) || number != 1))
        return fail(plan, "\"version\" must be 1, without quotes");
    if (list == NULL && cJSON_HasObjectItem(root, "topics"))
        return fail(plan, "this is a list of topics to move, not a plan; stele cluster rebalance plans the moves");
    if (list == NULL || !cJSON_IsArray(list))
        return fail(plan, "a plan in JSON is an object with a list \"partitions\"");
    for (const cJSON *other = list->next; other != NULL; other = other->next) {
        if (strcmp(other->string, list->string) == 0)
            return fail(plan, "\"partitions\" is given twice; join the two lists");
    }
    for (const cJSON *item = list->child; item != NULL; item = item->next) {
        struct stele_plan_entry *entry = add_entry(plan);
        if (entry == NULL)
            return false;
        const char *problem = take_partition(item, entry);
        if (problem != NULL)
            return fail(plan, "item %zu of \"partitions\": %s", plan->count, problem);
    }
    return true;
}

static bool read_json(struct stele_plan_file *plan, const char *text)
{
    const char *end = text;
    size_t line = 1;
    if (strstr(text, "\\u0000") != NULL) /* cJSON would end the string there */
        return fail(plan, "a name contains \\u0000");
    cJSON *root = cJSON_ParseWithOpts(text, &end, true);
    for (const char *at = text; root == NULL && at < end; at++)
        line += *at == '\n' && at[1] != 0;
    const bool is_read = root != NULL ? take_root(plan, root)
                                      : fail(plan,
                                             "line %zu: invalid JSON; a plan is one object, without comments or "
                                             "trailing commas",
                                             line);
    cJSON_Delete(root);
    return is_read;
}

/* Both forms */

static int compare_names(const void *a, const void *b)
{
    const struct stele_cli_partition *left = a, *right = b;
    const int order = strcmp(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

static bool check_repeats(struct stele_plan_file *plan)
{
    struct stele_cli_partition *names = calloc(plan->count, sizeof(*names));
    bool is_valid = true;
    if (names == NULL)
        return fail(plan, "out of memory");
    for (size_t i = 0; i < plan->count; i++)
        names[i] = plan->entries[i].name;
    stele_sort(names, plan->count, sizeof(*names), compare_names);
    for (size_t i = 1; is_valid && i < plan->count; i++) {
        if (compare_names(&names[i - 1], &names[i]) == 0)
            is_valid = fail(plan, "%s/%d is named twice", names[i].topic, (int)names[i].partition);
    }
    free(names);
    return is_valid;
}

/* Writes the lines as UTF-8 with LF. Returns an error text, or NULL. */
static const char *decode(const char *bytes, size_t count, FILE *out)
{
    struct stele_input input = {.mode = STELE_INPUT_LINES};
    enum stele_input_step step = STELE_INPUT_MORE;
    const bool is_wide = count > 0 && (uint8_t)bytes[0] >= 0xfe;
    while (step != STELE_INPUT_END && input.error == NULL) {
        char *line = NULL;
        size_t size = 0;
        step = stele_input_next(&input, &line, &size);
        if (step == STELE_INPUT_RECORD) {
            (void)fwrite(line, 1, size, out);
            (void)fputc('\n', out);
        }
        char *room = step == STELE_INPUT_MORE ? stele_input_room(&input, &size) : NULL;
        if (room != NULL) {
            size = stele_min_size(size, count);
            memcpy(room, bytes, size);
            for (size_t i = 0; i < size && !is_wide; i++) { /* a CR alone ends a line too */
                if (bytes[i] == '\r' && (i + 1 == count || bytes[i + 1] != '\n'))
                    room[i] = '\n';
            }
            stele_input_filled(&input, size);
            bytes += size;
            count -= size;
        }
    }
    stele_input_deinit(&input);
    return input.error != NULL ? "cannot decode the text; save it as UTF-8" : NULL;
}

static bool read_text(struct stele_plan_file *plan, char *text, bool needs_replicas)
{
    const char first = text[strspn(text, BLANKS)];
    if (strstr(text, "Current partition replica assignment") != NULL ||
        strstr(text, "Proposed partition reassignment") != NULL)
        return fail(plan, "this is the whole output of kafka-reassign-partitions; keep only the JSON of the current "
                          "or of the proposed assignment");
    const bool is_json = first == '{' || first == '[' || strstr(text, "\"partitions\"") != NULL;
    if (!(is_json ? read_json(plan, text) : read_list(plan, text, needs_replicas)))
        return false;
    return plan->count > 0 ? check_repeats(plan) : fail(plan, "the plan names no partition");
}

bool stele_plan_file_read(struct stele_plan_file *plan, const char *bytes, size_t count, bool needs_replicas)
{
    char *text = NULL;
    size_t text_bytes = 0;
    if (count > STELE_PLAN_BYTES_MAX)
        return fail(plan, "the plan is larger than 16 MiB; split it");
    FILE *out = open_memstream(&text, &text_bytes);
    if (out == NULL)
        return fail(plan, "out of memory");
    const char *problem = decode(bytes, count, out);
    const bool is_short = ferror(out) != 0;
    if (fclose(out) != 0 || is_short)
        problem = "out of memory";
    if (problem == NULL && strlen(text) != text_bytes)
        problem = "the plan contains a zero byte; save it as UTF-8";
    const bool is_read = problem != NULL ? fail(plan, "%s", problem) : read_text(plan, text, needs_replicas);
    free(text);
    return is_read;
}

void stele_plan_file_deinit(struct stele_plan_file *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        for (size_t k = 0; k < STELE_PLAN_REPLICAS_MAX; k++)
            free(plan->entries[i].directories[k]);
    }
    free(plan->entries);
}
