#include "cluster-tests/sim/runtime/sim_file_loss.h"

#include "cluster-tests/sim/runtime/sim_disk_struct.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct sim_node *find(struct sim_disk *disk, const char *path)
{
    struct sim_place place;
    return sim_names_find(&disk->names, SIM_LIVE, path, &place) == STELE_OK ? place.node : NULL;
}

static struct sim_node *segment_at(const struct sim_node *dir, int index)
{
    const struct sim_entries *entries = &dir->entries[SIM_LIVE];
    for (int64_t i = 0; i < entries->count; i++) {
        if (sim_pattern_fits("*.log", entries->items[i].name->text) && index-- == 0)
            return entries->items[i].node;
    }
    return NULL;
}

static void remove_files(struct sim_disk *disk, struct sim_node *dir, const char *pattern, bool if_it_fits)
{
    const struct sim_entries *entries = &dir->entries[SIM_LIVE];
    for (int64_t i = entries->count - 1; i >= 0; i--) {
        if (sim_pattern_fits(pattern, entries->items[i].name->text) == if_it_fits)
            sim_names_remove(&disk->names, &(struct sim_place){.node = entries->items[i].node});
    }
    sim_names_sync_dir(&disk->names, dir);
}

static void remove_segment(struct sim_disk *disk, struct sim_node *dir, int index)
{
    char pattern[32];
    (void)snprintf(pattern, sizeof(pattern), "%.20s.*", segment_at(dir, index)->name[SIM_LIVE]->text);
    remove_files(disk, dir, pattern, true);
}

static void resize(struct sim_disk *disk, struct sim_node *file, int64_t bytes)
{
    sim_image_truncate(&file->image, bytes);
    sim_image_sync(&file->image);
    file->is_unsynced = !sim_image_is_clean(&file->image);
    sim_node_charge(&disk->names, file, bytes);
    sim_node_note(&disk->names, file);
}

static void halve(struct sim_disk *disk, struct sim_node *file)
{
    resize(disk, file, file->image.bytes / 2);
}

void sim_shorten_file(struct sim_disk *disk, const char *path, int64_t bytes)
{
    struct sim_node *file = find(disk, path);
    char pattern[64];
    bool is_allowed = false;
    if (bytes < 0) {
        remove_files(disk, file->parent[SIM_LIVE], strrchr(path, '/') + 1, true);
        return;
    }
    resize(disk, file, bytes);
    const char *suffix = strrchr(path, '.');
    (void)snprintf(pattern, sizeof(pattern), "*%.60s", suffix != NULL ? suffix : strrchr(path, '/'));
    for (int i = 0; i < disk->reads_allowed_count; i++)
        is_allowed = is_allowed || strcmp(disk->reads_allowed[i], pattern) == 0;
    if (!is_allowed)
        sim_disk_allow_unwritten_read(disk, pattern);
}

static void copy_file(struct sim_disk *disk, const char *path, const struct sim_node *source)
{
    const size_t count = (size_t)source->image.bytes;
    struct sim_place place;
    if (sim_names_find(&disk->names, SIM_LIVE, path, &place) != STELE_OK)
        abort();
    struct sim_node *file =
        place.node != NULL ? place.node : sim_names_make(&disk->names, &place, false, source->mtime_ms);
    uint8_t *bytes = sim_alloc(count + 1);
    if (count > 0)
        sim_image_write(&file->image, bytes, sim_image_read(&source->image, bytes, count, 0), 0);
    free(bytes);
    resize(disk, file, (int64_t)count);
}

static void copy_files(struct sim_disk *disk, const char *dir, const struct sim_node *from)
{
    const struct sim_entries *entries = &from->entries[SIM_LIVE];
    for (int64_t i = 0; i < entries->count; i++) {
        char path[STELE_PATH_BYTES];
        (void)snprintf(path, sizeof(path), "%s/%s", dir, entries->items[i].name->text);
        if (!entries->items[i].node->is_dir)
            copy_file(disk, path, entries->items[i].node);
    }
    sim_names_sync_dir(&disk->names, find(disk, dir));
}

void sim_restore_file(struct sim_disk *disk, const char *path, struct sim_disk *backup)
{
    copy_file(disk, path, find(backup, path));
    sim_names_sync_dir(&disk->names, find(disk, path)->parent[SIM_LIVE]);
}

int64_t sim_file_bytes(struct sim_disk *disk, const char *path)
{
    const struct sim_node *file = find(disk, path);
    return file == NULL || file->is_dir ? -1 : file->image.bytes;
}

void sim_replace_files(struct sim_disk *disk, const char *dir, struct sim_disk *from, const char *from_dir)
{
    struct sim_place place;
    if (sim_names_find(&disk->names, SIM_LIVE, dir, &place) != STELE_OK)
        abort();
    remove_files(disk, place.node != NULL ? place.node : sim_names_make(&disk->names, &place, true, 0), "*", true);
    copy_files(disk, dir, find(from, from_dir));
}

static bool has_same_topic(struct sim_disk *disk, struct sim_disk *backup, const char *dir)
{
    char path[STELE_PATH_BYTES], now[64] = "", then[64] = "";
    (void)snprintf(path, sizeof(path), "%s/partition.metadata", dir);
    return backup != NULL && sim_disk_peek(disk, path, now, sizeof(now), 0) > 0 &&
           sim_disk_peek(backup, path, then, sizeof(then), 0) > 0 && memcmp(now, then, sizeof(now)) == 0;
}

bool sim_lose_files(struct sim_disk *disk, const char *dir, enum sim_file_loss loss, struct sim_disk *backup)
{
    struct sim_node *node = find(disk, dir);
    int count = 0;
    while (node != NULL && segment_at(node, count) != NULL)
        count++;
    if (count == 0 || (loss >= SIM_LOSS_OLDER_COPY && !has_same_topic(disk, backup, dir)))
        return false;
    struct sim_node *parent = node->parent[SIM_LIVE];
    switch (loss) {
    case SIM_LOSS_DIRECTORY:
        remove_files(disk, node, "*", true);
        sim_names_remove(&disk->names, &(struct sim_place){.node = node});
        sim_names_sync_dir(&disk->names, parent);
        break;
    case SIM_LOSS_ALL_FILES:
        remove_files(disk, node, "*", true);
        break;
    case SIM_LOSS_ALL_SEGMENTS:
    case SIM_LOSS_OTHER_FILES:
        remove_files(disk, node, "*.log", loss == SIM_LOSS_ALL_SEGMENTS);
        break;
    case SIM_LOSS_FIRST_SEGMENT:
        remove_segment(disk, node, 0);
        break;
    case SIM_LOSS_MIDDLE_SEGMENT:
        remove_segment(disk, node, count / 2);
        break;
    case SIM_LOSS_LAST_SEGMENT:
        remove_segment(disk, node, count - 1);
        break;
    case SIM_LOSS_FIRST_EMPTIED:
        resize(disk, segment_at(node, 0), 0);
        break;
    case SIM_LOSS_MIDDLE_HALVED:
        halve(disk, segment_at(node, count / 2));
        break;
    case SIM_LOSS_LAST_HALVED:
        halve(disk, segment_at(node, count - 1));
        break;
    case SIM_LOSS_OLDER_COPY:
        sim_replace_files(disk, dir, backup, dir);
        break;
    case SIM_LOSS_OLDER_FILES:
        copy_files(disk, dir, find(backup, dir));
        break;
    case SIM_LOSS_COUNT:
        return false;
    }
    return true;
}
