/* meta.properties and stele-served-epoch have no checksum, so the manifest has copies that take over. */
#include "storage/dirs/log_dirs_identity.h"

#include "base/guard.h"
#include "storage/dirs/log_dirs_struct.h"

#include <string.h>

/* Whether `text` is another id, and no corrupt copy of `recorded`. */
static bool is_other_id(const char *text, const char *recorded)
{
    int differences = 0;
    if (strlen(text) != strlen(recorded))
        return false;
    for (size_t i = 0; text[i] != 0; i++)
        differences += text[i] != recorded[i];
    return differences > 1;
}

/* A manifest may have been copied from another directory, and stele quorum recover changes the cluster id. */
static bool is_corrupt(const struct stele_meta_properties *file, const struct stele_meta_properties *recorded)
{
    if (strcmp(file->directory_id, recorded->directory_id) != 0)
        return !is_other_id(file->directory_id, recorded->directory_id);
    return file->node_id != recorded->node_id || (strcmp(file->cluster_id, recorded->cluster_id) != 0 &&
                                                  !is_other_id(file->cluster_id, recorded->cluster_id));
}

/* The cluster id stays empty if no manifest has an identity. */
static enum stele_err read_recorded(const struct stele_log_dirs *dirs, int at, struct stele_meta_properties *out)
{
    struct stele_manifest manifest = {.mem = dirs->env->mem};
    struct stele_manifest_files files;
    const enum stele_err err = stele_manifest_read(&manifest, dirs->env->vfs, dirs->dirs[at].path, &files);
    *out = (struct stele_meta_properties){.node_id = manifest.node_id};
    memcpy(out->cluster_id, manifest.cluster_id, sizeof(out->cluster_id));
    if (!stele_uuid_is_zero(&manifest.directory_id))
        stele_uuid_text(&manifest.directory_id, out->directory_id);
    stele_manifest_clear(&manifest);
    return err;
}

enum stele_err stele_log_dirs__read_identity(struct stele_log_dirs *dirs, int at, bool has_file,
                                             struct stele_error *error)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    struct stele_meta_properties recorded;
    enum stele_err err = read_recorded(dirs, at, &recorded);
    if (err != STELE_OK)
        return stele_log_dirs__file_error(dir, STELE_MANIFEST_FILE, err, error);
    if (has_file)
        err = stele_meta_properties_read(dirs->env->vfs, dirs->env->mem, dir->path, &dir->properties, error);
    if (err == STELE_IO)
        err = stele_meta_properties_read(dirs->env->vfs, dirs->env->mem, dir->path, &dir->properties, error);
    const bool is_bad = !has_file || err == STELE_CORRUPT || err == STELE_IO || err == STELE_TOO_LARGE ||
                        (err == STELE_OK && is_corrupt(&dir->properties, &recorded));
    dir->has_bad_properties = is_bad && recorded.cluster_id[0] != 0 && STELE_GUARD(643);
    if (dir->has_bad_properties)
        dir->properties = recorded;
    dir->has_properties = dir->has_bad_properties || (has_file && err == STELE_OK);
    return dir->has_bad_properties ? STELE_OK : err;
}

enum stele_err stele_log_dirs__restore_identity(struct stele_log_dirs *dirs, int at)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    if (!dir->has_bad_properties)
        return STELE_OK;
    const enum stele_err err =
        stele_meta_properties_write(dirs->env->vfs, dir->path, &dir->properties, stele_env_wall_ms(dirs->env));
    dir->has_bad_properties = err != STELE_OK;
    return err;
}

bool stele_log_dirs_found_bad_manifest(const struct stele_log_dirs *dirs)
{
    return dirs->has_bad_manifest;
}

enum stele_err stele_log_dirs__settle_identity(struct stele_log_dirs *dirs, int at, struct stele_error *error)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    struct stele_env *env = dirs->env;
    enum stele_err err = stele_served_epoch_read(env->vfs, env->mem, dir->path, &dir->served_epoch);
    if (err == STELE_IO)
        err = stele_served_epoch_read(env->vfs, env->mem, dir->path, &dir->served_epoch);
    if (err != STELE_OK && (err != STELE_IO || dir->manifest.generation == 0))
        return stele_log_dirs__file_error(dir, STELE_SERVED_EPOCH_FILE, err, error);
    if (dir->served_epoch < dir->manifest.served_epoch && STELE_GUARD(644)) {
        dir->served_epoch = dir->manifest.served_epoch;
        /* The manifest may be lost before the node serves again. */
        err = STELE_GUARD(825) ? stele_served_epoch_write(env->vfs, dir->path, dir->served_epoch) : STELE_OK;
        if (err != STELE_OK && err != STELE_NO_SPACE)
            return stele_log_dirs__file_error(dir, STELE_SERVED_EPOCH_FILE, err, error);
    }
    if (!dir->has_bad_properties)
        return STELE_OK;
    stele_trace(env, STELE_TRACE_CHECKPOINT_BAD, STELE_META_PROPERTIES_FILE,
                "it is missing or corrupt; it is restored from " STELE_MANIFEST_FILE, 0, 0, 0);
    err = STELE_GUARD(836) ? stele_log_dirs__restore_identity(dirs, at) : STELE_OK;
    if (err != STELE_OK && err != STELE_NO_SPACE)
        return stele_log_dirs__file_error(dir, STELE_META_PROPERTIES_FILE, err, error);
    return STELE_OK;
}
