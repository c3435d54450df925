/* A source's responses while a connection is set up, with SCRAM, a token or neither, and while its groups are read. */
#include "base/check.h"
#include "node/mirror/inventory/group_reader.h"
#include "node/test/fake_source.h"

/* Bits of the first byte. Its lowest two choose the authentication. */
enum { CHECKS_LEADERS = 4, MISSES_GROUPS = 8, MOVES_GROUPS = 16 };

struct run {
    struct fake_source *fake;
    struct stele_group_reader reader;
    bool is_done;
};

static void take_batch(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count)
{
    for (size_t i = 0; i < count; i++)
        STELE_ASSERT(groups[i].offsets->error_code == 0);
    stele_group_reader_next(reader);
}

static size_t missed(struct stele_group_reader *reader, const char *const **out_group_ids)
{
    static const char *const group_ids[] = {"g8", "g9"};
    (void)reader;
    *out_group_ids = group_ids;
    return STELE_ARRAY_LEN(group_ids);
}

static void all_read(struct stele_group_reader *reader)
{
    STELE_CONTAINER_OF(reader, struct run, reader)->is_done = true;
}

static void described(struct stele_source_call *call, const struct stele_error *error,
                      const struct stele_source_reply *reply)
{
    (void)call;
    STELE_ASSERT((error == NULL) != (reply == NULL));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_source_config file = {.credentials = {STELE_SASL_SCRAM_SHA_256, "user", "secret", NULL},
                                       .bootstrap = "seed:1"};
    const struct kafka_metadata_response_brokers broker = {.node_id = FAKE_SOURCE_BROKER};
    const union kafka_request request = {.metadata.topics = NULL};
    if (count == 0)
        return 0;
    struct run run = {.fake = fake_source_new(0)};
    struct stele_shard *shard = fake_source_shard(run.fake);
    struct stele_source *source = stele_source_acquire(
        shard, &(struct stele_source_params){"seed:1", bytes[0] % 2 == 0 ? "" : "file", "old", ""});
    struct stele_source_call call = {
        .api = STELE_SOURCE_METADATA, .broker_id = STELE_SOURCE_ANY_BROKER, .done = described};
    if (bytes[0] % 4 == 3)
        file = (struct stele_source_config){.credentials.mechanism = STELE_SASL_OAUTHBEARER,
                                            .token = "secret",
                                            .extensions = "",
                                            .bootstrap = "seed:1"};
    run.fake->file = &file;
    run.fake->group_count = 3;
    run.fake->moves_groups = (bytes[0] & MOVES_GROUPS) != 0;
    run.fake->script = bytes + 1;
    run.fake->script_bytes = count - 1;
    const enum stele_err err = stele_source_call(source, &call, &request);
    STELE_ASSERT(err == STELE_OK);
    fake_source_pass(run.fake, 50, NULL);
    run.reader = (struct stele_group_reader){.mem = shard->env->mem,
                                             .source = source,
                                             .pattern = "g.*",
                                             .brokers = &broker,
                                             .broker_count = 1,
                                             .checks_leaders = (bytes[0] & CHECKS_LEADERS) != 0,
                                             .missed = (bytes[0] & MISSES_GROUPS) != 0 ? missed : NULL,
                                             .batch = take_batch,
                                             .done = all_read};
    stele_group_reader_begin(&run.reader);
    fake_source_pass(run.fake, 60000, &run.is_done);
    STELE_ASSERT(run.is_done);
    for (const char *at = run.reader.error.text; *at != 0; at++)
        STELE_ASSERT(*at >= ' ' && *at <= '~');
    stele_source_cancel(&call);
    stele_group_reader_deinit(&run.reader);
    stele_source_release(source);
    fake_source_free(run.fake);
    return 0;
}
