/* A pass of the cleaner as a sequence of jobs: which segment is read next, which segments become one, and the commits.
 */
#include "base/check.h"
#include "base/guard.h"
#include "storage/cleaner/clean_struct.h"

/* --- begin and end --- */

/* The input's time may be behind this node's clock, and catch up later. A delete horizon counts from the later one. */
static int64_t retention_of(struct stele_env *env, const struct stele_log *log, const struct stele_clean_input *input)
{
    const int64_t retention_ms = stele_log_config(log)->delete_retention_ms;
    const int64_t behind_ms = STELE_GUARD(1944) ? stele_max_i64(stele_env_wall_ms(env) - input->wall_ms, 0) : 0;
    return retention_ms + stele_min_i64(behind_ms, INT64_MAX - retention_ms);
}

static struct stele_filter_rules rules_of(struct stele_env *env, const struct stele_log *log,
                                          const struct stele_clean_input *input,
                                          const struct stele_clean_choice *choice,
                                          const struct stele_clean_options *options)
{
    const int64_t map_from = options->map_from;
    const bool skips_keys = map_from > choice->first_dirty_offset && map_from < choice->first_uncleanable_offset;
    const struct stele_compaction *state = stele_log_compaction(log);
    int64_t tombstones_below = stele_min_i64(input->tombstone_horizon, state->cleaned_offset);
    /* A marker is unused here because later records superseded its data. Another replica needs it until that replica
     * has cleaned through those records too. */
    bool have_all_caught_up = input->tombstone_horizon >= stele_max_i64(state->cleaned_offset, state->gaps_below);
    return (struct stele_filter_rules){.dirty_offset = skips_keys ? map_from : choice->first_dirty_offset,
                                       .end_offset = choice->first_uncleanable_offset,
                                       .tombstones_below = tombstones_below,
                                       .markers_below = have_all_caught_up ? tombstones_below : 0,
                                       .is_clock_trusted = input->is_clock_trusted,
                                       .is_incomplete = skips_keys || options->is_incomplete,
                                       .wall_ms = input->wall_ms,
                                       .delete_retention_ms = retention_of(env, log, input),
                                       .unpacked_bytes_max = stele_log_config_held_bytes(stele_log_config(log))};
}

static bool list_sources(struct stele_clean_pass *pass)
{
    int count = 0;
    while (stele_log_segment(pass->log, count)->base_offset < pass->rules.end_offset)
        count++;
    pass->sources = stele_mem_array(pass->env->mem, STELE_MEM_CLEANER, (size_t)count, sizeof(*pass->sources));
    for (int i = 0; i < count && pass->sources != NULL; i++) {
        const struct stele_segment *seg = stele_log_segment(pass->log, i);
        int64_t next_offset = stele_log_segment(pass->log, i + 1)->base_offset;
        pass->sources[pass->source_count++].segment =
            (struct stele_clean_segment){seg->base_offset, next_offset, seg->bytes, seg->sum};
        pass->at += next_offset <= pass->rules.dirty_offset;
    }
    return pass->sources != NULL;
}

static bool list_epochs(struct stele_clean_pass *pass)
{
    const struct stele_epoch_cache *epochs = stele_log_epochs(pass->log);
    pass->epoch_starts = stele_mem_array(pass->env->mem, STELE_MEM_CLEANER, (size_t)epochs->count, sizeof(int64_t));
    for (int i = 0; i < epochs->count && pass->epoch_starts != NULL; i++)
        pass->epoch_starts[pass->epoch_count++] = epochs->entries[i].start_offset;
    return pass->epoch_starts != NULL;
}

/* The map leaves requests the rest of their budget. If that is all the room, it still gets enough to make progress. */
static int64_t map_budget(const struct stele_mem *mem, const struct stele_clean_options *options)
{
    const int64_t room = stele_mem_room(mem);
    const int64_t for_requests = stele_max_i64(
        stele_budget_limit(mem, STELE_BUDGET_REQUESTS) - stele_budget_used(mem, STELE_BUDGET_REQUESTS), 0);
    const int64_t spare = stele_max_i64(room - for_requests, room / 8);
    return stele_min_i64(options->map_bytes_max, spare / stele_max_i64(options->room_divisor, 2));
}

static bool create_map(struct stele_clean_pass *pass)
{
    struct stele_mem *mem = pass->env->mem;
    const int64_t budget = map_budget(mem, &pass->options);
    pass->map = stele_offset_map_new(mem, budget, pass->rules.end_offset - pass->rules.dirty_offset,
                                     pass->options.load_percent, pass->env->ops->random(pass->env));
    pass->rules.map = pass->map;
    return pass->map != NULL;
}

static void release_source(struct stele_clean_pass *pass)
{
    if (pass->held != NULL)
        stele_cached_file_unpin(pass->held);
    (void)stele_txn_check_end(pass->txn_check);
    pass->txn_check = NULL;
    pass->pending.bytes = 0;
    pass->held = NULL;
    pass->is_source_done = false;
}

static void free_pass(struct stele_clean_pass *pass)
{
    struct stele_mem *mem = pass->env->mem;
    stele_offset_map_free(pass->map);
    stele_filter_deinit(&pass->filter);
    stele_clean_reader_deinit(&pass->reader);
    stele_clean_producers_deinit(&pass->producers);
    stele_mem_free(mem, pass->sources);
    stele_mem_free(mem, pass->epoch_starts);
    stele_mem_free(mem, pass->output);
    stele_mem_free(mem, pass);
}

enum stele_err stele_cleaner_begin(struct stele_log *log, const struct stele_clean_input *input,
                                   const struct stele_clean_options *options, struct stele_clean_pass **out_pass,
                                   struct stele_error *error)
{
    struct stele_clean_choice choice = stele_cleaner_choose(log, input);
    if (choice.clean_bytes + choice.dirty_bytes == 0 || choice.first_uncleanable_offset < choice.first_dirty_offset)
        return stele_error_set(error, STELE_END, "cannot clean %s: %s", stele_log_name(log),
                               stele_clean_reason_text(choice.reason));
    struct stele_env *env = stele_log_segment(log, 0)->env;
    struct stele_clean_pass *pass = stele_mem_alloc(env->mem, STELE_MEM_CLEANER, sizeof(*pass));
    if (pass == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "cannot clean %s: out of memory", stele_log_name(log));
    *pass = (struct stele_clean_pass){
        .log = log,
        .env = env,
        .dir = stele_log_dir(log),
        .options = *options,
        .rules = rules_of(env, log, input, &choice, options),
        .stats = {.first_dirty_offset = choice.first_dirty_offset, .corrupt_offset = -1},
        .last_epoch = INT64_MIN,
        .changed_pos = -1,
        .unfit_base = -1,
        .result = STELE_COMPACTION_NONE,
    };
    pass->published = pass->stats;
    stele_filter_init(&pass->filter, env->mem, &pass->rules);
    stele_clean_reader_init(&pass->reader, env->mem, stele_log_compaction(log)->gaps_below,
                            stele_log_start_offset(log));
    enum stele_err err = stele_clean_producers_init(&pass->producers, log, pass->rules.end_offset, error);
    if (err == STELE_OK && !(list_sources(pass) && list_epochs(pass) && create_map(pass)))
        err = stele_error_set(error, STELE_NO_MEMORY, "cannot clean %s: out of memory", stele_log_name(log));
    if (err != STELE_OK) {
        free_pass(pass);
        return err;
    }
    *out_pass = pass;
    return STELE_OK;
}

/* The vfs has one error for both shortages. */
static const char *shortage_text(const struct stele_mem *mem)
{
    return mem->limit_bytes > 0 ? "not enough memory or file descriptors; raise memory.limit or LimitNOFILE"
                                : "not enough file descriptors or memory; raise LimitNOFILE";
}

static enum stele_err describe_result(const struct stele_clean_pass *pass, struct stele_error *error)
{
    const char *log = stele_log_name(pass->log);
    char name[STELE_SEGMENT_NAME_BYTES];
    if (pass->err == STELE_OK)
        return STELE_OK;
    if (pass->err == STELE_CANCELLED)
        return stele_error_set(error, pass->err, "the cleaning of %s was cancelled", log);
    const char *cause = pass->err == STELE_NO_MEMORY ? shortage_text(pass->env->mem) : stele_err_text(pass->err);
    if (pass->failed_base < 0)
        return stele_error_set(error, pass->err, "cannot clean %s: cannot %s: %s", log, pass->failed_action, cause);
    stele_segment_name(pass->failed_base, ".log", name);
    if (pass->stats.corrupt_offset >= 0)
        return stele_error_set(error, pass->err,
                               "cannot clean %s: %s/%s has a corrupt batch at position %lld, offset %lld; check it "
                               "with stele dump --verify",
                               log, pass->dir, name, (long long)pass->reader.pos, (long long)pass->reader.offset);
    const char *advice = pass->err == STELE_NO_SPACE ? "; free as much space as its live records take" : "";
    return stele_error_set(error, pass->err, "cannot clean %s: cannot %s %s/%s: %s%s", log, pass->failed_action,
                           pass->dir, name, cause, advice);
}

enum stele_err stele_cleaner_end(struct stele_clean_pass *pass, struct stele_error *error)
{
    if (pass->phase != STELE_CLEAN_OVER)
        (void)stele_clean__fail(pass, STELE_CANCELLED, "", -1);
    release_source(pass);
    if (pass->swap != NULL)
        (void)stele_clean__fail(pass, stele_swap_end(pass->swap), "", -1);
    if (pass->update != NULL)
        (void)stele_clean__fail(pass, stele_log_compaction_end(pass->log, pass->update), "", -1);
    if (pass->reader.has_wrong_sum)
        stele_log_reject_segment(pass->log, pass->failed_base);
    enum stele_err err = describe_result(pass, error);
    free_pass(pass);
    return err;
}

void stele_cleaner_set_synced(struct stele_clean_pass *pass, int64_t end_offset)
{
    pass->producers.synced_end = end_offset;
}

void stele_cleaner_cancel(struct stele_clean_pass *pass)
{
    pass->is_cancelled = true;
}

const struct stele_clean_stats *stele_cleaner_stats(const struct stele_clean_pass *pass)
{
    return &pass->published;
}

/* --- sources --- */

static int64_t base_of(const struct stele_clean_pass *pass, int source)
{
    return pass->sources[source].segment.base_offset;
}

/* Retention deletes from the front, so the records that this source could supersede are gone with it. */
static bool is_deleted(const struct stele_clean_pass *pass, int source)
{
    return base_of(pass, source) < stele_log_first_base(pass->log);
}

/* NULL, and the pass is cancelled, when the segment is no longer what it was at begin. */
static struct stele_segment *segment_of(struct stele_clean_pass *pass, int source)
{
    const struct stele_clean_segment *wanted = &pass->sources[source].segment;
    int low = 0, high = stele_log_segment_count(pass->log) - 1;
    while (low < high) {
        int middle = low + (high - low) / 2;
        if (stele_log_segment(pass->log, middle)->base_offset < wanted->base_offset)
            low = middle + 1;
        else
            high = middle;
    }
    struct stele_segment *seg = stele_log_segment(pass->log, low);
    if (seg->base_offset == wanted->base_offset && seg->bytes == wanted->bytes &&
        low + 1 < stele_log_segment_count(pass->log))
        return seg;
    (void)stele_clean__fail(pass, STELE_CANCELLED, "", -1);
    return NULL;
}

/* True: a job can read source `at`. */
static bool hold_source(struct stele_clean_pass *pass)
{
    if (pass->held != NULL)
        return true;
    struct stele_segment *seg = segment_of(pass, pass->at);
    if (seg == NULL)
        return false;
    enum stele_err err = stele_cached_file_pin(seg->file, &pass->file);
    if (err == STELE_OK) {
        pass->held = seg->file;
        err = stele_clean_reader_start(&pass->reader, pass->file, &pass->sources[pass->at].segment);
    }
    return stele_clean__fail(pass, err, "open", seg->base_offset) == STELE_OK;
}

struct group_size {
    int64_t log, offset_index, time_index; /* bytes */
};

static bool add_size(struct stele_clean_pass *pass, int source, struct group_size *size)
{
    int64_t offsets = 0, times = 0;
    struct stele_segment *seg = segment_of(pass, source);
    if (seg == NULL)
        return false;
    enum stele_err err = stele_index_count(&seg->offsets, &offsets);
    if (err == STELE_OK)
        err = stele_index_count(&seg->times, &times);
    size->log += seg->bytes;
    size->offset_index += offsets * STELE_OFFSET_ENTRY_BYTES;
    size->time_index += times * STELE_TIME_ENTRY_BYTES;
    return stele_clean__fail(pass, err, "read the indexes of", seg->base_offset) == STELE_OK;
}

/* As many sources from `at` on as fit into one segment by their present sizes. */
static void choose_group(struct stele_clean_pass *pass)
{
    const struct stele_log_config *config = stele_log_config(pass->log);
    struct group_size size = {0};
    pass->group_first = pass->at;
    pass->group_end = pass->at + 1;
    if (pass->is_short_of_space || !add_size(pass, pass->at, &size))
        return;
    const int end_max = (int)stele_min_i64(pass->source_count, pass->at + STELE_SWAP_SOURCES_MAX);
    while (pass->group_end < end_max && add_size(pass, pass->group_end, &size) && size.log <= config->segment_bytes &&
           size.offset_index <= config->segment_index_bytes && size.time_index <= config->segment_index_bytes &&
           pass->sources[pass->group_end].segment.next_offset - 1 - base_of(pass, pass->at) <= INT32_MAX)
        pass->group_end++;
    /* An empty segment cannot end a group: the group's last batch has to stay. */
    while (pass->group_end > pass->at + 1 && pass->sources[pass->group_end - 1].segment.bytes == 0)
        pass->group_end--;
}

/* --- the phases; each returns true when a job is due, and false when it has changed the phase or failed --- */

static bool step_mapping(struct stele_clean_pass *pass)
{
    while (pass->at < pass->source_count && !pass->stats.is_map_full &&
           (pass->is_source_done || is_deleted(pass, pass->at))) {
        release_source(pass);
        pass->at++;
    }
    if (pass->at < pass->source_count && !pass->stats.is_map_full)
        return hold_source(pass);
    release_source(pass);
    pass->phase = STELE_CLEAN_SEALING;
    return true;
}

static bool step_sealing(struct stele_clean_pass *pass)
{
    while (pass->source_count > 0 && base_of(pass, pass->source_count - 1) >= pass->rules.end_offset)
        pass->source_count--;
    pass->at = 0;
    pass->phase = STELE_CLEAN_PROBING;
    return false;
}

static void skip_source(struct stele_clean_pass *pass)
{
    int64_t bytes = pass->sources[pass->at].segment.bytes;
    pass->stats.bytes_before += bytes;
    pass->stats.bytes_after += bytes;
    pass->stats.segments_skipped++;
    release_source(pass);
    pass->at++;
}

static void begin_swap(struct stele_clean_pass *pass)
{
    struct stele_swap_range range = {.base_offset = base_of(pass, pass->group_first),
                                     .end_offset = pass->sources[pass->group_end - 1].segment.next_offset};
    release_source(pass);
    pass->group_bytes = 0;
    pass->group_reserve = pass->options.reserve_bytes;
    pass->before_group = pass->stats;
    pass->phase = STELE_CLEAN_WRITING;
    (void)stele_clean__fail(pass, stele_swap_begin(pass->log, &range, &pass->swap), "replace", range.base_offset);
}

/* Small segments are merged even if no batch changes. A segment that is alone in its group, or at least half full, is
 * rewritten only if one does. */
static bool step_probing(struct stele_clean_pass *pass)
{
    if (pass->at == pass->source_count) {
        if (pass->filter.rules.is_incomplete)
            (void)stele_clean__fail(pass, STELE_NO_SPACE, pass->unfit_base < 0 ? "finish" : "write the replacement of",
                                    pass->unfit_base);
        pass->phase = STELE_CLEAN_SAVING;
        return false;
    }
    const struct stele_clean_source *source = &pass->sources[pass->at];
    if (is_deleted(pass, pass->at)) {
        release_source(pass);
        pass->changed_pos = -1;
        pass->last_epoch = INT64_MIN;
        pass->at++;
        return false;
    }
    if (pass->held != NULL) {
        if (!pass->is_source_done)
            return true;
        if (pass->changed_pos >= 0)
            begin_swap(pass);
        else
            skip_source(pass);
        return false;
    }
    choose_group(pass);
    if (pass->err != STELE_OK)
        return false;
    if (pass->group_end > pass->at + 1 && source->segment.bytes < stele_log_config(pass->log)->segment_bytes / 2) {
        begin_swap(pass);
        return false;
    }
    if (!source->is_simple || !source->is_plain || source->records == 0 ||
        stele_offset_map_count_latest(pass->map, source->first_ordinal, source->records) < source->records)
        return hold_source(pass);
    pass->last_epoch = source->last_epoch;
    skip_source(pass);
    return false;
}

static bool step_writing(struct stele_clean_pass *pass)
{
    if (pass->is_source_done) {
        release_source(pass);
        pass->changed_pos = -1;
        pass->at++;
    }
    if (pass->at < pass->group_end)
        return hold_source(pass);
    stele_swap_finish(pass->swap, pass->rules.end_offset, pass->removed_below);
    pass->phase = STELE_CLEAN_SWAPPING;
    return false;
}

/* After a swap that did not fit on the disk: its sources are tried one by one, and one that does not fit is left. */
static void go_on_without_space(struct stele_clean_pass *pass)
{
    const struct stele_clean_stats now = pass->stats;
    pass->stats = pass->before_group;
    pass->stats.bytes_read = now.bytes_read;
    pass->stats.bytes_written = now.bytes_written;
    pass->err = STELE_OK;
    pass->is_short_of_space = true;
    pass->at = pass->group_first;
    pass->changed_pos = -1;
    pass->output_bytes = 0;
    pass->epoch_at = 0;
    pass->last_epoch = INT64_MIN;
    if (pass->group_end > pass->group_first + 1)
        return;
    if (pass->unfit_base < 0)
        pass->unfit_base = base_of(pass, pass->at);
    pass->filter.rules.is_incomplete = true;
    skip_source(pass);
}

static bool step_swapping(struct stele_clean_pass *pass)
{
    enum stele_swap_next next = stele_swap_step(pass->swap);
    pass->stats.is_waiting = next == STELE_SWAP_WAIT;
    if (next != STELE_SWAP_DONE)
        return true;
    enum stele_err err = stele_swap_end(pass->swap);
    pass->swap = NULL;
    pass->phase = STELE_CLEAN_PROBING;
    if (stele_clean__fail(pass, err, "replace", base_of(pass, pass->group_first)) != STELE_OK) {
        if (pass->err == STELE_NO_SPACE && !pass->is_cancelled && !stele_log_is_failed(pass->log))
            go_on_without_space(pass);
        return false;
    }
    for (int i = pass->group_first; i < pass->group_end; i++)
        pass->stats.bytes_before += pass->sources[i].segment.bytes;
    pass->stats.bytes_after += pass->group_bytes;
    pass->stats.segments_replaced += pass->group_end - pass->group_first;
    pass->stats.segments_written++;
    return false;
}

static bool step_saving(struct stele_clean_pass *pass)
{
    struct stele_compaction state = *stele_log_compaction(pass->log);
    state.cleaned_offset = pass->rules.end_offset;
    state.tombstones_due_ms = pass->result.tombstones_due_ms;
    state.held_offset = pass->result.held_offset;
    state.held_due_ms = pass->result.held_due_ms;
    enum stele_err err = stele_log_compaction_begin(pass->log, &state, &pass->update);
    pass->stats.is_waiting = err == STELE_EXISTS;
    return err == STELE_EXISTS || stele_clean__fail(pass, err, "write " STELE_COMPACTION_FILE, -1) == STELE_OK;
}

/* After a failure or a cancel only an open swap has work left. */
static void wind_down(struct stele_clean_pass *pass)
{
    release_source(pass);
    if (pass->swap != NULL)
        stele_swap_cancel(pass->swap);
    pass->phase = pass->swap != NULL ? STELE_CLEAN_SWAPPING : STELE_CLEAN_FREEING;
}

static bool step_phase(struct stele_clean_pass *pass)
{
    switch (pass->phase) {
    case STELE_CLEAN_MAPPING:
        return step_mapping(pass);
    case STELE_CLEAN_SEALING:
        return step_sealing(pass);
    case STELE_CLEAN_PROBING:
        return step_probing(pass);
    case STELE_CLEAN_WRITING:
        return step_writing(pass);
    case STELE_CLEAN_SWAPPING:
        return step_swapping(pass);
    case STELE_CLEAN_SAVING:
        return step_saving(pass);
    case STELE_CLEAN_FREEING:
        if (pass->map == NULL)
            pass->phase = STELE_CLEAN_OVER;
        return pass->map != NULL;
    case STELE_CLEAN_OVER:
        break;
    }
    return false;
}

/* Copies the aborted transactions for the pending batch. True: a job of a check is due first. */
static bool step_aborted(struct stele_clean_pass *pass)
{
    while (pass->err == STELE_OK && pass->pending.bytes > 0 && !pass->producers.has_aborted) {
        int64_t check_base = -1;
        if (pass->txn_check != NULL && stele_txn_check_step(pass->log, pass->txn_check))
            return true;
        enum stele_err err = stele_txn_check_end(pass->txn_check);
        pass->txn_check = NULL;
        if (err == STELE_OK)
            err = stele_clean_producers_copy_aborted(&pass->producers, pass->log, &check_base);
        if (check_base >= 0) {
            pass->txn_check = stele_txn_check_new(pass->log, check_base, pass->options.step_bytes);
            err = pass->txn_check == NULL ? STELE_NO_MEMORY : STELE_OK;
        }
        (void)stele_clean__fail(pass, err, "tell which transactions were aborted", -1);
    }
    return false;
}

bool stele_cleaner_step(struct stele_clean_pass *pass)
{
    pass->stats.is_waiting = false;
    if (pass->update != NULL) {
        (void)stele_clean__fail(pass, stele_log_compaction_end(pass->log, pass->update), "write " STELE_COMPACTION_FILE,
                                -1);
        pass->update = NULL;
        pass->phase = STELE_CLEAN_FREEING;
    }
    if (pass->phase < STELE_CLEAN_FREEING && pass->is_cancelled)
        (void)stele_clean__fail(pass, STELE_CANCELLED, "", -1);
    if (pass->phase < STELE_CLEAN_FREEING && stele_log_is_failed(pass->log))
        (void)stele_clean__fail(pass, STELE_OFFLINE, "use the log", -1);
    bool is_due = step_aborted(pass);
    while (!is_due && pass->phase != STELE_CLEAN_OVER) {
        if (pass->err != STELE_OK && pass->phase < STELE_CLEAN_FREEING)
            wind_down(pass);
        is_due = step_phase(pass);
    }
    pass->stats.markers_end = pass->err == STELE_OK ? pass->producers.markers_end : 0;
    pass->published = pass->stats;
    return is_due;
}

/* --- jobs --- */

static void seal_map(struct stele_clean_pass *pass)
{
    (void)stele_clean__fail(pass, stele_offset_map_seal(pass->map), "build the offset map", -1);
    pass->stats.keys = stele_offset_map_keys(pass->map);
    pass->stats.map_bytes = stele_offset_map_peak_bytes(pass->map);
    pass->stats.end_offset = pass->rules.end_offset;
    stele_filter_init(&pass->filter, pass->env->mem, &pass->rules);
}

static void read_source(struct stele_clean_pass *pass)
{
    stele_clean_producers_sort(&pass->producers);
    pass->step_bytes = 0;
    enum stele_err err = pass->phase == STELE_CLEAN_MAPPING ? stele_clean__map(pass) : stele_clean__rewrite(pass);
    if (pass->pending.bytes > 0)
        return;
    if (err == STELE_CORRUPT && pass->err == STELE_OK)
        pass->stats.corrupt_offset = pass->reader.offset;
    (void)stele_clean__fail(pass, err, "read", base_of(pass, pass->at));
}

void stele_cleaner_work(struct stele_clean_pass *pass)
{
    if (pass->stats.is_waiting)
        return;
    if (pass->txn_check != NULL) {
        pass->stats.bytes_read += stele_txn_check_work(pass->txn_check);
        return;
    }
    switch (pass->phase) {
    case STELE_CLEAN_MAPPING:
    case STELE_CLEAN_PROBING:
    case STELE_CLEAN_WRITING:
        read_source(pass);
        break;
    case STELE_CLEAN_SEALING:
        seal_map(pass);
        break;
    case STELE_CLEAN_SWAPPING:
        stele_swap_work(pass->swap);
        break;
    case STELE_CLEAN_SAVING:
        stele_log_compaction_run(pass->update);
        break;
    case STELE_CLEAN_FREEING:
        stele_offset_map_free(pass->map);
        pass->map = NULL;
        break;
    case STELE_CLEAN_OVER:
        STELE_ASSERT(false);
    }
}
