/* Encodes the records of a step, and passes them to the sink. */
#include "coordinator/state/admission.h"

void stele_coord_emit(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record)
{
    stele_coord_emit_in(groups, group, record, NULL);
}

void stele_coord_emit_in(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record,
                         const struct stele_group_admission *admission)
{
    const struct stele_groups_sink *sink = &groups->sink;
    uint8_t small[1024], *large = NULL;
    size_t capacity = sizeof small;
    record->group_id = group->id;
    while (!coord_has_failed(groups)) {
        uint8_t *bytes = large != NULL ? large : small;
        struct stele_writer writer = stele_writer_of(bytes, capacity);
        size_t key_bytes = stele_group_record_write(record, &writer);
        if (!writer.failed) {
            size_t total = stele_writer_pos(&writer);
            const uint8_t *value = record->is_tombstone ? NULL : bytes + key_bytes;
            if (admission == NULL)
                groups->failure = sink->emit(sink->arg, bytes, key_bytes, value, total - key_bytes);
            else
                groups->failure = sink->emit_pending(sink->arg, admission->producer_id, admission->producer_epoch,
                                                     bytes, key_bytes, value, total - key_bytes);
            groups->step_work += total;
            break;
        }
        stele_mem_free(groups->mem, large);
        capacity *= 4;
        large = stele_mem_raw(groups->mem, STELE_MEM_COORDINATOR, capacity);
        if (large == NULL)
            groups->failure = STELE_NO_MEMORY;
    }
    stele_mem_free(groups->mem, large);
    group->end_offset = ++groups->end_offset;
    if (record->type != STELE_GROUP_RECORD_OFFSET) {
        group->membership_end_offset = group->end_offset;
        stele_coord_renew_reservation(groups, group);
    }
}
