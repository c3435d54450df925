#include "node/metadata/metadata_mirrors.h"

#include "node/metadata/metadata_view.h"

#include <string.h>

/* `mirrors->count` if there is none of that name. */
static size_t position_of(const struct stele_mirrors *mirrors, const char *name)
{
    size_t at = 0;
    while (at < mirrors->count && strcmp(mirrors->all[at]->definition.name, name) != 0)
        at++;
    return at;
}

struct stele_mirror *stele_mirrors_find(const struct stele_mirrors *mirrors, const char *name)
{
    size_t at = position_of(mirrors, name);
    return at < mirrors->count ? mirrors->all[at] : NULL;
}

struct stele_metadata_record stele_mirror_record(const struct stele_mirror *mirror)
{
    return (struct stele_metadata_record){.kind = STELE_METADATA_MIRROR,
                                          .u.mirror = {.definition = mirror->definition,
                                                       .source_cluster_id = mirror->source_cluster_id,
                                                       .is_promoted = mirror->is_promoted}};
}

struct stele_metadata_record stele_binding_record(const struct stele_uuid *topic_id,
                                                  const struct stele_mirror_binding *binding)
{
    return (struct stele_metadata_record){.kind = STELE_METADATA_MIRRORED_TOPIC,
                                          .u.mirrored_topic = {.topic_id = *topic_id,
                                                               .mirror = binding->mirror,
                                                               .source_topic_id = binding->source_topic_id,
                                                               .caught_up_ms = binding->caught_up_ms,
                                                               .adoption_offset = binding->adoption_offset}};
}

struct stele_mirror *stele_mirror_ref(struct stele_mirror *mirror)
{
    mirror->refs++;
    return mirror;
}

void stele_mirror_unref(struct stele_mirror *mirror)
{
    if (mirror != NULL && --mirror->refs == 0)
        stele_mem_free(mirror->mem, mirror);
}

void stele_mirrors_copy(const struct stele_mirrors *mirrors, struct stele_mirrors *out_copy)
{
    *out_copy = *mirrors;
    for (size_t i = 0; i < mirrors->count; i++)
        stele_mirror_ref(mirrors->all[i]);
}

void stele_mirrors_deinit(struct stele_mirrors *mirrors)
{
    while (mirrors->count > 0)
        stele_mirror_unref(mirrors->all[--mirrors->count]);
}

enum stele_mirror_state stele_image_mirror_state(const struct stele_image_topic *topic)
{
    static const int distance[] = {[STELE_MIRROR_NONE] = 0,
                                   [STELE_MIRROR_PROMOTING] = 1,
                                   [STELE_MIRROR_COPYING] = 2,
                                   [STELE_MIRROR_TRUNCATING] = 3};
    int32_t least = STELE_MIRROR_NONE;
    for (int32_t i = 0; topic->binding != NULL && i < topic->partition_count; i++) {
        int32_t state = topic->partitions[i].state.mirror_state;
        least = distance[state] > distance[least] ? state : least;
    }
    return (enum stele_mirror_state)least;
}

bool stele_mirror_shares_origin(const struct stele_uuid *a, const struct stele_uuid *b)
{
    return memcmp(a->bytes, b->bytes, STELE_MIRROR_ORIGIN_BYTES) == 0;
}

static bool is_binding_of(const struct stele_mirror_binding *binding, const char *mirror,
                          const struct stele_uuid *source_topic_id)
{
    return stele_uuid_equal(&binding->source_topic_id, source_topic_id) && strcmp(binding->mirror, mirror) == 0;
}

bool stele_image_is_retired(const struct stele_image *image, const char *mirror,
                            const struct stele_uuid *source_topic_id)
{
    const struct stele_retired_binding *at = image->retired;
    while (at != NULL && !is_binding_of(&at->binding, mirror, source_topic_id))
        at = at->next;
    return at != NULL;
}

static enum stele_err retire(struct stele_image *image, const struct stele_mirror_binding *binding)
{
    struct stele_retired_binding **at = &image->retired;
    while (*at != NULL && !is_binding_of(&(*at)->binding, binding->mirror, &binding->source_topic_id))
        at = &(*at)->next;
    if (*at == NULL)
        *at = stele_mem_alloc(image->mem, STELE_MEM_METADATA, sizeof(**at));
    if (*at == NULL)
        return STELE_NO_MEMORY;
    (*at)->binding = *binding;
    return STELE_OK;
}

enum stele_err stele_image__retire_binding(struct stele_image *image, const struct stele_image_topic *topic)
{
    const enum stele_mirror_state state = stele_image_mirror_state(topic);
    const bool is_promoted = topic->binding != NULL && (state == STELE_MIRROR_NONE || state == STELE_MIRROR_PROMOTING);
    return is_promoted ? retire(image, topic->binding) : STELE_OK;
}

/* `mirror` NULL: those of all mirrors. */
static void drop_retired(struct stele_image *image, const char *mirror)
{
    for (struct stele_retired_binding **at = &image->retired; *at != NULL;) {
        struct stele_retired_binding *retired = *at;
        if (mirror != NULL && strcmp(retired->binding.mirror, mirror) != 0) {
            at = &retired->next;
            continue;
        }
        *at = retired->next;
        stele_mem_free(image->mem, retired);
    }
}

void stele_image__mirrors_drop(struct stele_image *image)
{
    drop_retired(image, NULL);
    stele_mirrors_deinit(&image->mirrors);
}

/* One block: the struct, then its strings. */
static struct stele_mirror *mirror_new(struct stele_mem *mem, const struct stele_mirror_record *record)
{
    struct stele_mirror_record copy = *record;
    const char **texts[] = {&copy.definition.name,
                            &copy.definition.bootstrap,
                            &copy.definition.topics,
                            &copy.definition.groups,
                            &copy.definition.client_config,
                            &copy.definition.excluded_topics,
                            &copy.definition.excluded_groups,
                            &copy.source_cluster_id};
    size_t count = sizeof(texts) / sizeof(*texts), bytes = sizeof(struct stele_mirror);
    for (size_t i = 0; i < count; i++) {
        *texts[i] = *texts[i] != NULL ? *texts[i] : "";
        bytes += strlen(*texts[i]) + 1;
    }
    struct stele_mirror *mirror = stele_mem_alloc(mem, STELE_MEM_METADATA, bytes);
    if (mirror == NULL)
        return NULL;
    char *at = (char *)(mirror + 1);
    for (size_t i = 0; i < count; i++) {
        size_t text_bytes = strlen(*texts[i]) + 1;
        *texts[i] = memcpy(at, *texts[i], text_bytes);
        at += text_bytes;
    }
    mirror->mem = mem;
    mirror->refs = 1;
    mirror->definition = copy.definition;
    mirror->source_cluster_id = copy.source_cluster_id;
    mirror->is_promoted = copy.is_promoted;
    return mirror;
}

static void remove_mirror(struct stele_image *image, size_t at)
{
    struct stele_mirrors *mirrors = &image->mirrors;
    for (struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        if (topic->binding == NULL || strcmp(topic->binding->mirror, mirrors->all[at]->definition.name) != 0)
            continue;
        stele_mem_free(image->mem, topic->binding);
        topic->binding = NULL;
        stele_view_topic_drop(image->mem, topic);
    }
    drop_retired(image, mirrors->all[at]->definition.name);
    stele_mirror_unref(mirrors->all[at]);
    mirrors->count--;
    memmove(&mirrors->all[at], &mirrors->all[at + 1], (mirrors->count - at) * sizeof(struct stele_mirror *));
}

static enum stele_err apply_definition(struct stele_image *image, const struct stele_mirror_record *record)
{
    struct stele_mirrors *mirrors = &image->mirrors;
    const char *name = record->definition.name;
    size_t at = position_of(mirrors, name);
    if (record->is_removed) {
        if (at == mirrors->count)
            return STELE_CORRUPT;
        remove_mirror(image, at);
        return STELE_OK;
    }
    if (name[0] == 0 || strlen(name) >= STELE_MIRROR_NAME_BYTES || at == STELE_MIRRORS_MAX)
        return STELE_CORRUPT;
    struct stele_mirror *mirror = mirror_new(image->mem, record);
    if (mirror == NULL)
        return STELE_NO_MEMORY;
    if (at == mirrors->count)
        mirrors->count++;
    else
        stele_mirror_unref(mirrors->all[at]);
    mirrors->all[at] = mirror;
    return STELE_OK;
}

static enum stele_err apply_binding(struct stele_image *image, const struct stele_mirrored_topic_record *record)
{
    struct stele_image_topic *topic = stele_image_topic_of(image, &record->topic_id);
    struct stele_mirror_binding binding = {.source_topic_id = record->source_topic_id,
                                           .caught_up_ms = record->caught_up_ms,
                                           .adoption_offset = record->adoption_offset};
    if (stele_mirrors_find(&image->mirrors, record->mirror) == NULL)
        return STELE_CORRUPT;
    memcpy(binding.mirror, record->mirror, strlen(record->mirror));
    if (topic == NULL)
        return stele_uuid_is_zero(&record->topic_id) ? retire(image, &binding) : STELE_CORRUPT;
    if (topic->binding == NULL)
        topic->binding = stele_mem_alloc(image->mem, STELE_MEM_METADATA, sizeof(*topic->binding));
    if (topic->binding == NULL)
        return STELE_NO_MEMORY;
    *topic->binding = binding;
    stele_view_topic_drop(image->mem, topic);
    return STELE_OK;
}

enum stele_err stele_image__apply_mirror(struct stele_image *image, const struct stele_metadata_record *record)
{
    return record->kind == STELE_METADATA_MIRROR ? apply_definition(image, &record->u.mirror)
                                                 : apply_binding(image, &record->u.mirrored_topic);
}
