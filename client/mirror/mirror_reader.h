/* Reads the two sides of a mirrored partition: the source through a node, and the copy at its leader. All calls poll,
 * and retry for request.timeout.ms. The pauses that a quota of the source asks for do not count. */
#ifndef STELE_CLIENT_MIRROR_READER_H
#define STELE_CLIENT_MIRROR_READER_H

#include "client/admin/admin_internal.h"
#include "client/mirror/mirror_compare.h"

/** The source's partitions, sorted by topic and number. Free it with stele_answer_free. */
struct stele_source_view {
    struct stele_source_partition *partitions;
    size_t partition_count;
};

/** With no topics it describes all of the mirror's, and has a partition -1 for each other topic that matches. */
struct stele_result stele_client__view_source(struct stele_client *client, const char *mirror,
                                              const char *const *topics, size_t topic_count,
                                              struct stele_source_view **out_view);
/** NULL: the view lacks it. */
const struct stele_source_partition *stele_source_view_partition(const struct stele_source_view *view,
                                                                 const char *topic, int32_t partition);

/** Set the first four fields, and the others to zero. `partition` may change between reads. */
struct stele_mirror_reader {
    struct stele_client *client;
    const char *mirror, *topic;
    int32_t partition;
    struct stele_leaders leaders;
    struct stele_buf *frames[2]; /* that hold the last range of each side */
    struct stele_error error;    /* of a failed read */
    int32_t throttle_ms;         /* that the source has asked for in its last response */
};

/** As `read` of struct stele_compared_logs. */
STELE_MUST_CHECK enum stele_err stele_mirror_reader_read(struct stele_mirror_reader *reader, unsigned side,
                                                         int64_t offset, struct stele_batch_range *out_range);
void stele_mirror_reader_deinit(struct stele_mirror_reader *reader);

#endif
