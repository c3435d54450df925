/* Pipelined replication of one partition within a fetch session. Pure, and without memory of its own.
 *
 * After sending records, the leader works out the fetch that the follower would send once it has them, and responds to
 * that predicted fetch at once. Each result names the fetch that it is for. The follower takes it only if that is the
 * fetch which it would send now, so a streamed result is as safe as one that it had requested.
 *
 * The follower's real fetches acknowledge. One that has `continues_stream` leaves the stream where it is. Any other
 * rewinds the stream to its fetch offset, as every fetch of a node of release 0.4 does.
 *
 * Invariants
 *  1. The leader believes real fetches only. A predicted fetch decides what is sent, and nothing else.
 *  2. A stream stays within one leader epoch, and on the follower within one generation of its log.
 *  3. A follower whose log does not end where the leader goes on rewinds with its next fetch. It ignores the results
 *     that the leader made before that fetch arrived, so one refusal costs one rewind.
 *  4. Between two real fetches of a partition, the leader sends at most the window plus one result. The session as a
 *     whole has the same bound on what is unacknowledged (struct stele_stream_window).
 *  5. A follower that writes more slowly than small results arrive rewinds, and gets their records in one result. It
 *     never declines the result for its last real fetch. */
#ifndef STELE_REPLICATION_FETCH_STREAM_H
#define STELE_REPLICATION_FETCH_STREAM_H

#include "replication/follower.h"

/** What a streamed result says of its place. */
struct stele_stream_place {
    int64_t fetch_offset; /* with the next, the fetch that it is for */
    int32_t last_fetched_epoch;
    int64_t next_offset; /* where the leader goes on; -1: it waits for a rewind */
};

/** The leader's side, for one follower. All zero before the first fetch. */
struct stele_stream {
    bool is_begun;
    bool is_stopped; /* records were sent, and the fetch after them is not predicted */
    int32_t leader_epoch;
    int32_t last_epoch; /* with `offset`, of the predicted fetch */
    int64_t offset;
    int64_t sent_bytes; /* since the last real fetch */
};

/** Takes a real fetch. True: the stream goes on. False: it starts at this fetch. */
bool stele_stream_take_fetch(struct stele_stream *stream, const struct stele_fetch_line *line);
/** The fetch to respond to. `line` is the last real one. */
struct stele_fetch_line stele_stream_predict(const struct stele_stream *stream, const struct stele_fetch_line *line);
/** Whether records may be sent now. */
bool stele_stream_may_send(const struct stele_stream *stream, int64_t window_bytes);
/** The place of a result without records. */
struct stele_stream_place stele_stream_place(const struct stele_stream *stream);
/** Notes a result with records, and returns its place. They end at `end_offset` with a batch of `last_epoch`. If either
 * is -1, the stream stops until it is rewound. */
struct stele_stream_place stele_stream_sent(struct stele_stream *stream, int64_t bytes, int64_t end_offset,
                                            int32_t last_epoch);

/** The follower's side. All zero before the first fetch. Requests have rising, positive numbers. */
struct stele_stream_reader {
    uint64_t first_request;              /* the one that last rewound the stream */
    struct stele_follower_ticket ticket; /* of that request */
    bool is_in_step;                     /* false: the next fetch rewinds */
};

/** A fetch goes out with `request`. Returns its `continues_stream`. */
bool stele_stream_reader_fetch(struct stele_stream_reader *reader, uint64_t request,
                               const struct stele_follower_ticket *ticket);
/** The ticket with which the machine gets a result of a response to `request`. False: the result is ignored. */
bool stele_stream_reader_ticket(struct stele_stream_reader *reader, uint64_t request,
                                const struct stele_stream_place *place, const struct stele_log_view *log,
                                struct stele_follower_ticket *out_ticket);
/** Each result with records costs the follower one write, however small it is. */
enum {
    STELE_STREAM_SMALL_BYTES = 64 << 10, /* of records; fewer are better sent together with the next ones */
    STELE_STREAM_BUSY_US = 50000,        /* for the responses between two requests; after it, small results wait */
};

/** True: the result is ignored, and the next fetch rewinds (invariant 5). `last` is the ticket of the last real fetch,
 * and `busy_us` the time that the responses since the follower could last send a request have taken. */
bool stele_stream_reader_declines(struct stele_stream_reader *reader, const struct stele_stream_place *place,
                                  size_t record_bytes, const struct stele_follower_ticket *last, int64_t busy_us);
/** Call it when the machine's update for that result has been carried out. */
void stele_stream_reader_handled(struct stele_stream_reader *reader, const struct stele_stream_place *place,
                                 const struct stele_fetch_answer *answer, int64_t log_end_offset);

/** A result uses this much of the window beside its records. It covers the memory of a queued result, so that the
 * window also bounds a stream of tiny batches. */
enum { STELE_STREAM_RESULT_BYTES = 1024 };

/** The leader's count for a whole session. All zero when the session begins. */
struct stele_stream_window {
    int64_t sent_bytes, acked_bytes; /* totals */
};

/** A request has acknowledged this total. One that was never sent, or an older one, is ignored. */
void stele_stream_window_ack(struct stele_stream_window *window, int64_t acked_bytes);
void stele_stream_window_use(struct stele_stream_window *window, size_t result_count, size_t record_bytes);
/** Whether another response with records may be sent. */
bool stele_stream_window_is_open(const struct stele_stream_window *window, int64_t window_bytes);

#endif
