/* The manifest of a log directory against its logs. */
#include "storage/inspect/verify_struct.h"

enum stele_err stele_verify__manifest_load(struct stele_verifying *v, const char *dir)
{
    char path[STELE_PATH_BYTES];
    struct stele_manifest_files files;
    const enum stele_err err = stele_manifest_read(&v->manifest, v->env->vfs, dir, &files);
    if (err != STELE_OK || v->log_dir == NULL)
        return v->log_dir == NULL && err != STELE_NO_MEMORY ? STELE_OK : err;
    for (int i = 0; i < 2; i++) {
        v->report->files += files.is_valid[i] || files.is_corrupt[i];
        /* A crash tears only one of them. */
        const bool is_torn = !v->was_clean && !files.is_corrupt[1 - i];
        if (files.is_corrupt[i] && stele_path_join(path, dir, stele_manifest_name(i)) == STELE_OK)
            stele_verify__found(v, is_torn ? STELE_FINDING_CRASH : STELE_FINDING_DAMAGE, path, -1,
                                "the file is corrupt; the node rewrites it after its next start");
    }
    return STELE_OK;
}

void stele_verify__manifest_batch(struct stele_verifying *v, const char *path, int64_t base, int64_t file_bytes,
                                  const struct stele_scanned *batch)
{
    const struct stele_layout_segment *recorded = stele_log_layout_find(v->entry ? v->entry->layout : NULL, base);
    const struct stele_compacted_segment *swapped = stele_compaction_file_find(&v->compaction, base);
    if (batch->pos == 0)
        v->sum = (struct stele_header_sum){.bytes = 0};
    if (recorded == NULL || batch->pos != v->sum.bytes || v->has_aside || recorded->bytes != file_bytes ||
        recorded->swap_crc != (swapped == NULL ? 0 : swapped->file_crc) ||
        (!v->was_clean && recorded->end_offset > v->entry->high_watermark))
        return;
    stele_header_sum_add(&v->sum, batch->pos, &batch->header);
    if (stele_header_sum_differs(&v->sum, &(struct stele_header_sum){recorded->sum_bytes, recorded->sum_crc}))
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, -1,
                            "a base offset or a leader epoch is not the one that " STELE_MANIFEST_FILE " records");
}
