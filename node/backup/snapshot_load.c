#include "node/backup/snapshot_load.h"

#include "base/check.h"
#include "node/core/bucket_claim.h"
#include "proto/record_batch.h"

#include <string.h>

enum { READS_MAX = 3, SNAPSHOT_BYTES_MAX = 1 << 30 };

static enum stele_err apply(struct stele_snapshot_load *load)
{
    const struct stele_bucket_call *call = &load->call.call;
    struct stele_metadata_replay replay;
    struct stele_batch_header first;
    char home[STELE_BUCKET_HOME_BYTES] = "";
    size_t used = 0;
    stele_metadata_replay_init(&replay, load->io->env, load->image, call->key, &load->error);
    enum stele_err err = stele_metadata_replay_bytes(&replay, load->bytes, call->get.got, &used);
    if (load->image->cluster_id != NULL)
        stele_bucket_home(load->image->cluster_id, load->image->backup.fork_id, home);
    if (err == STELE_OK && (used < call->get.got || !replay.is_whole || strcmp(home, load->home) != 0))
        err = stele_metadata_replay_fail(&replay, STELE_CORRUPT, "the snapshot is incomplete or another cluster's");
    stele_metadata_replay_deinit(&replay);
    if (err == STELE_OK)
        err = stele_batch_header_read(load->bytes, used, &first);
    if (err == STELE_OK)
        load->written_ms = first.base_timestamp;
    else
        stele_image_deinit(load->image);
    return err;
}

static void loaded(struct stele_backup_call *call)
{
    struct stele_snapshot_load *load = STELE_CONTAINER_OF(call, struct stele_snapshot_load, call);
    const bool is_read = call->call.cause == STELE_BUCKET_OK;
    load->error.text[0] = '\0';
    const enum stele_err err = is_read ? apply(load) : STELE_NOT_FOUND;
    if (err == STELE_NO_MEMORY || err == STELE_UNSUPPORTED_VERSION) {
        stele_backup_io_fail(load->io, err, "cannot load the snapshot %s: %s", call->call.key,
                             load->error.text[0] != '\0' ? load->error.text : stele_err_text(err));
        return;
    }
    if (is_read && err != STELE_OK && ++load->reads < READS_MAX) { /* the network may have damaged the bytes */
        stele_backup_io_start(load->io, call);
        return;
    }
    load->error.err = is_read && err != STELE_OK ? STELE_CORRUPT : err;
    stele_snapshot_load_deinit(load);
    if (load->done != NULL)
        load->done(load);
}

void stele_snapshot_load_begin(struct stele_snapshot_load *load, const struct stele_backup_snapshot *snapshot)
{
    STELE_ASSERT(load->bytes == NULL && !stele_backup_call_is_under_way(&load->call));
    const size_t bytes = (size_t)stele_min_i64(stele_max_i64(snapshot->bytes, 0), SNAPSHOT_BYTES_MAX) + 1;
    stele_image_deinit(load->image);
    load->reads = 0;
    load->bytes = stele_mem_raw(load->io->env->mem, STELE_MEM_TOOL, bytes);
    if (load->bytes == NULL) {
        stele_backup_io_fail(load->io, STELE_NO_MEMORY, "no memory is left for the metadata snapshot");
        return;
    }
    load->call = (struct stele_backup_call){
        .call = {.op = STELE_BUCKET_GET, .get = {.count = bytes, .into = load->bytes}}, .done = loaded};
    stele_backup_snapshot_key(load->home, &snapshot->point, load->call.call.key);
    stele_backup_io_start(load->io, &load->call);
}

void stele_snapshot_load_deinit(struct stele_snapshot_load *load)
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&load->call));
    if (load->bytes == NULL)
        return;
    stele_wipe(load->bytes, load->call.call.get.count); /* it has the users' verifiers */
    stele_mem_free(load->io->env->mem, load->bytes);
    load->bytes = NULL;
}
