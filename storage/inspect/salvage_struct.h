/* The inside of salvage: salvage_points.c reads the stored offsets of an input, salvage_scan.c finds its valid batches,
 * salvage_plan.c chooses among them without I/O, and salvage.c checks the arguments and writes the log. */
#ifndef STELE_STORAGE_SALVAGE_STRUCT_H
#define STELE_STORAGE_SALVAGE_STRUCT_H

#include "storage/files/compaction_file.h"
#include "storage/files/log_state.h"
#include "storage/inspect/salvage.h"
#include "storage/log/epoch_cache.h"
#include "storage/segment/scan.h"

/* Consecutive valid batches of one segment and leader epoch, with the legal gaps before them. */
struct stele_salvage_run {
    int64_t first, end;   /* offsets; `end` is exclusive */
    int64_t pos, end_pos; /* a run without bytes is the gap at the end of a segment */
    int segment;          /* index in stele_salvaging.segments */
    int32_t epoch;
    bool is_listed;    /* the copy's leader-epoch-checkpoint has this epoch here */
    bool is_confirmed; /* by that file, or by a second batch */
    bool has_state;    /* the segment is the one that the copy's compaction state describes */
};

/* One sequence of segments: the log of an input, what that has set aside at one time, or what overlaps either. */
struct stele_salvage_copy {
    const char *dir;
    int64_t aside;          /* the number of the set-aside; 0: the log itself; -1: an overlap */
    int64_t first_base;     /* of its segments, also of lost ones; INT64_MAX without any */
    int64_t start;          /* it has deleted the records below on purpose */
    int64_t high_watermark; /* -1: not known */
    int64_t recovery_point; /* -1: not known */
    int64_t end;            /* it has held at least the offsets below */
    int64_t lost_below;     /* it was compacted below this offset, and has lost the state of that */
    struct stele_compaction compaction;
    struct stele_epoch_cache epochs;
    struct stele_salvage_run *runs; /* ascending */
    int run_count;
    int64_t agreed; /* below it, the copy has the chosen history */
    int at;         /* the first run that the plan has not passed */
};

struct stele_salvage_segment {
    int copy; /* index in stele_salvaging.copies */
    int64_t base;
    int64_t limit; /* where it should end; beyond it, no gap counts */
    char name[96];
};

/* The offsets [first, end) of the output. */
struct stele_salvage_piece {
    int64_t first, end;
    const struct stele_salvage_copy *copy; /* NULL: they are missing */
    const struct stele_salvage_run *run;
};

struct stele_salvage_input {
    const char *dir, *parent, *name; /* the path, and its two parts */
    struct stele_uuid topic_id;      /* from the partition.metadata of any input; zero: none has one */
};

/* What other files say about an input. The offsets are from the checkpoints beside it; -1: none. */
struct stele_salvage_points {
    int64_t start, recovery_point, high_watermark, cleaned_offset;
    struct stele_log_state state;
};

struct stele_salvaging {
    bool has_manifest; /* an input so far had one beside it */
    struct stele_env *env;
    const struct stele_salvage_options *options;
    struct stele_error *error;
    struct stele_salvage_report report;
    struct stele_salvage_copy *copies;
    struct stele_salvage_segment *segments;
    struct stele_salvage_piece *pieces; /* ascending */
    int copy_count, segment_count, piece_count;
    struct stele_compaction compaction; /* of the output */
    struct stele_scan scan;
    struct stele_file *file; /* that `scan` reads; NULL at first */
    int64_t bytes_read;
};

/** Returns `array`, moved if necessary, with room for element number `count`. NULL: out of memory; it is unchanged. */
static inline void *stele_salvage__grow(const struct stele_salvaging *s, void *array, int count, size_t bytes)
{
    const bool is_full = (count & (count - 1)) == 0;
    return is_full ? stele_mem_resize(s->env->mem, STELE_MEM_TOOL, array, (size_t)(2 * count + 1) * bytes) : array;
}

/** Starts s->scan at `pos` of a segment. It closes the previous file; the owner of `s` closes the last. */
STELE_MUST_CHECK enum stele_err stele_salvage__open(struct stele_salvaging *s, int segment, int64_t pos);
/** stele_scan_next, with progress. */
STELE_MUST_CHECK enum stele_err stele_salvage__next(struct stele_salvaging *s, const char *dir,
                                                    struct stele_scanned *out);
/** Calls options->ignored for files that may be another partition's. Errors: as the vfs. */
STELE_MUST_CHECK enum stele_err stele_salvage__read_points(struct stele_salvaging *s,
                                                           const struct stele_salvage_input *input,
                                                           struct stele_salvage_points *out_points);
/** Adds the copies of an input. Errors: as the vfs. */
STELE_MUST_CHECK enum stele_err stele_salvage__scan(struct stele_salvaging *s, const char *dir,
                                                    const struct stele_salvage_points *points);
/** Fills the pieces, the compaction state and the report, and calls options->found. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_salvage__plan(struct stele_salvaging *s);

#endif
