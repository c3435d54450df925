#include "storage/test/clean_world.h"

#include "storage/inspect/verify.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void clean_world_init(struct clean_world *c, uint64_t seed)
{
    *c = (struct clean_world){
        .options = {.map_bytes_max = 1 << 20, .step_bytes = 1 << 20}, .is_clock_trusted = true, .horizon = INT64_MAX};
    world_init(&c->w, sim_disk_new(seed));
    keyed_init(&c->model, seed);
    assert_ok(world_vfs(&c->w)->ops->mkdir(world_vfs(&c->w), WORLD_DIR));
    assert_ok(world_vfs(&c->w)->ops->sync_dir(world_vfs(&c->w), "/"));
    c->w.test.wall_ms = WORLD_TIME;
    c->w.open.config.cleanup_compact = true;
    c->w.open.config.cleanup_delete = false;
    c->w.open.config.segment_bytes = 1 << 20;
    c->w.open.config.delete_retention_ms = CLEAN_RETENTION_MS;
    world_open(&c->w);
}

void clean_world_deinit(struct clean_world *c)
{
    keyed_deinit(&c->model);
    world_deinit(&c->w);
}

int clean_set_up(void **state)
{
    *state = malloc(sizeof(struct clean_world));
    assert_non_null(*state);
    clean_world_init(*state, 1);
    return 0;
}

int clean_tear_down(void **state)
{
    clean_world_deinit(*state);
    free(*state);
    return 0;
}

void clean_configure(struct clean_world *c)
{
    stele_log_set_config(c->w.log, &c->w.open.config);
}

void clean_seal(struct clean_world *c)
{
    if (world_last_base(&c->w) < stele_log_end_offset(c->w.log))
        assert_ok(stele_log_roll(c->w.log, STELE_REASON_TIME));
    assert_ok(stele_log_flush(c->w.log));
    stele_log_set_high_watermark(c->w.log, stele_log_end_offset(c->w.log));
}

void clean_write(struct clean_world *c, const char *script)
{
    char word[64];
    for (int used = 0; sscanf(script, "%63s%n", word, &used) == 1; script += used) {
        int producer = isdigit(word[0]) != 0 ? word[0] - '0' : 0;
        struct keyed_spec spec = {.records = producer == 0 ? word : word + 2, .producer = producer};
        if (word[0] == '|')
            clean_seal(c);
        else if (word[0] == '^')
            c->model.epoch++;
        else if (producer != 0 && word[1] != ':')
            assert_ok(keyed_end_txn(&c->model, c->w.log, producer, word[1] == '+'));
        else
            assert_ok(keyed_append(&c->model, c->w.log, &spec));
    }
}

static struct stele_clean_input input_of(const struct clean_world *c)
{
    return (struct stele_clean_input){.wall_ms = c->w.test.wall_ms - c->reference_lag_ms,
                                      .is_clock_trusted = c->is_clock_trusted,
                                      .tombstone_horizon = c->horizon};
}

struct stele_clean_choice clean_choose(struct clean_world *c)
{
    struct stele_clean_input input = input_of(c);
    struct stele_clean_choice choice = stele_cleaner_choose(c->w.log, &input);
    assert_true(choice.next_ms > input.wall_ms);
    return choice;
}

enum stele_err clean_begin(struct clean_world *c, struct stele_clean_pass **out_pass)
{
    struct stele_clean_input input = input_of(c);
    c->model.horizon_max = stele_max_i64(c->model.horizon_max, c->horizon);
    if (c->is_clock_trusted)
        c->model.trusted_ms = stele_max_i64(c->model.trusted_ms, input.wall_ms);
    c->steps = 0;
    return stele_cleaner_begin(c->w.log, &input, &c->options, out_pass, &c->w.error);
}

enum stele_err clean_finish(struct clean_world *c, struct stele_clean_pass *pass)
{
    while (stele_cleaner_step(pass)) {
        stele_cleaner_work(pass);
        assert_true(++c->steps < 100000);
    }
    c->stats = *stele_cleaner_stats(pass);
    return stele_cleaner_end(pass, &c->w.error);
}

enum stele_err clean_run(struct clean_world *c)
{
    struct stele_clean_pass *pass = NULL;
    enum stele_err err = clean_begin(c, &pass);
    return err == STELE_OK ? clean_finish(c, pass) : err;
}

void clean_check(struct clean_world *c)
{
    stele_log_check(c->w.log);
    const char *failure = keyed_check(&c->model, c->w.log);
    if (failure != NULL)
        fail_msg("%s", failure);
}

void clean_expect(struct clean_world *c, const char *text)
{
    clean_check(c);
    assert_string_equal(keyed_text(&c->model), text);
}

static void refuse_temporary(void *arg, const char *name)
{
    (void)arg;
    if (strstr(name, ".cleaned") != NULL || strstr(name, ".swap") != NULL)
        fail_msg("left behind: %s", name);
}

static void refuse_damage(void *arg, const struct stele_finding *finding)
{
    (void)arg;
    if (finding->kind == STELE_FINDING_DAMAGE)
        fail_msg("%s:%lld: %s", finding->path, (long long)finding->pos, finding->text);
}

void clean_check_files(struct clean_world *c)
{
    struct stele_verify_report report;
    sim_disk_peek_names(c->w.disk, WORLD_DIR, refuse_temporary, NULL);
    assert_ok(stele_verify(&c->w.test.env, WORLD_DIR, &(struct stele_verify_options){.found = refuse_damage}, &report));
}
