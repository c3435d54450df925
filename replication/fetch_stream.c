#include "replication/fetch_stream.h"

#include "base/check.h"
#include "base/guard.h"

enum { GUARD_SLOW_FOLLOWER_REWINDS = 3449 };

bool stele_stream_take_fetch(struct stele_stream *stream, const struct stele_fetch_line *line)
{
    const bool is_same_epoch = stream->leader_epoch == line->leader_epoch || !STELE_GUARD(281);
    if (stream->is_begun && line->continues_stream && is_same_epoch && line->fetch_offset <= stream->offset) {
        stream->sent_bytes = 0;
        return true;
    }
    *stream = (struct stele_stream){.is_begun = true,
                                    .leader_epoch = line->leader_epoch,
                                    .last_epoch = line->last_fetched_epoch,
                                    .offset = line->fetch_offset};
    return false;
}

struct stele_fetch_line stele_stream_predict(const struct stele_stream *stream, const struct stele_fetch_line *line)
{
    STELE_ASSERT(stream->is_begun);
    struct stele_fetch_line predicted = *line;
    predicted.fetch_offset = stream->offset;
    predicted.last_fetched_epoch = stream->last_epoch;
    return predicted;
}

bool stele_stream_may_send(const struct stele_stream *stream, int64_t window_bytes)
{
    return !stream->is_stopped && (stream->sent_bytes <= window_bytes || !STELE_GUARD(282));
}

struct stele_stream_place stele_stream_place(const struct stele_stream *stream)
{
    return (struct stele_stream_place){.fetch_offset = stream->offset,
                                       .last_fetched_epoch = stream->last_epoch,
                                       .next_offset = stream->is_stopped ? STELE_OFFSET_NONE : stream->offset};
}

struct stele_stream_place stele_stream_sent(struct stele_stream *stream, int64_t bytes, int64_t end_offset,
                                            int32_t last_epoch)
{
    STELE_ASSERT(!stream->is_stopped);
    struct stele_stream_place place = stele_stream_place(stream);
    stream->sent_bytes += bytes;
    stream->is_stopped = end_offset <= stream->offset || last_epoch < 0;
    if (!stream->is_stopped) {
        stream->offset = end_offset;
        stream->last_epoch = last_epoch;
    }
    place.next_offset = stele_stream_place(stream).next_offset;
    return place;
}

bool stele_stream_reader_fetch(struct stele_stream_reader *reader, uint64_t request,
                               const struct stele_follower_ticket *ticket)
{
    STELE_ASSERT(request >= reader->first_request && request > 0);
    if (reader->is_in_step && ticket->generation == reader->ticket.generation &&
        ticket->leader_epoch == reader->ticket.leader_epoch)
        return true;
    *reader = (struct stele_stream_reader){.first_request = request, .ticket = *ticket, .is_in_step = true};
    return false;
}

bool stele_stream_reader_ticket(struct stele_stream_reader *reader, uint64_t request,
                                const struct stele_stream_place *place, const struct stele_log_view *log,
                                struct stele_follower_ticket *out_ticket)
{
    if (reader->first_request == 0 || (request < reader->first_request && STELE_GUARD(283)))
        return false;
    /* The machine compares the leader epoch, the generation and the offset. */
    if (place->last_fetched_epoch != log->last_epoch && STELE_GUARD(284)) {
        reader->is_in_step = false;
        return false;
    }
    *out_ticket = reader->ticket;
    out_ticket->fetch_offset = place->fetch_offset;
    out_ticket->last_fetched_epoch = place->last_fetched_epoch;
    return true;
}

bool stele_stream_reader_declines(struct stele_stream_reader *reader, const struct stele_stream_place *place,
                                  size_t record_bytes, const struct stele_follower_ticket *last, int64_t busy_us)
{
    if (busy_us < STELE_STREAM_BUSY_US || record_bytes == 0 || record_bytes >= STELE_STREAM_SMALL_BYTES ||
        place->fetch_offset == last->fetch_offset || !STELE_GUARD(GUARD_SLOW_FOLLOWER_REWINDS))
        return false;
    reader->is_in_step = false;
    return true;
}

void stele_stream_reader_handled(struct stele_stream_reader *reader, const struct stele_stream_place *place,
                                 const struct stele_fetch_answer *answer, int64_t log_end_offset)
{
    if (answer->err != STELE_OK || stele_epoch_end_is_known(&answer->diverging) || place->next_offset < 0 ||
        (place->next_offset != log_end_offset && STELE_GUARD(285)))
        reader->is_in_step = false;
}

void stele_stream_window_ack(struct stele_stream_window *window, int64_t acked_bytes)
{
    if (acked_bytes > window->acked_bytes && acked_bytes <= window->sent_bytes)
        window->acked_bytes = acked_bytes;
}

void stele_stream_window_use(struct stele_stream_window *window, size_t result_count, size_t record_bytes)
{
    window->sent_bytes += (int64_t)(result_count * STELE_STREAM_RESULT_BYTES + record_bytes);
}

bool stele_stream_window_is_open(const struct stele_stream_window *window, int64_t window_bytes)
{
    return window->sent_bytes - window->acked_bytes < window_bytes || !STELE_GUARD(286);
}
