#include "cli/backup/backup_wait.h"

#include "base/bucket.h"
#include "host/system/clock.h"

#include <string.h>

enum { PAUSE_MS = 100, PAUSE_MS_MAX = 2000 };

int64_t stele_backup_clock_ms(void)
{
    return stele_clock_mono_us() / 1000;
}

void stele_backup_pause(struct stele_client *client, int64_t began_ms)
{
    int64_t now_ms = stele_backup_clock_ms();
    const int64_t until_ms = now_ms + stele_min_i64(stele_max_i64(PAUSE_MS, 2 * (now_ms - began_ms)), PAUSE_MS_MAX);
    for (; now_ms < until_ms; now_ms = stele_backup_clock_ms())
        (void)stele_client_poll(client, (int)(until_ms - now_ms));
}

bool stele_backup_cause_lasts(const char *cause)
{
    static const enum stele_bucket_cause lasting[] = {
        STELE_BUCKET_FULL,      STELE_BUCKET_CREDENTIALS, STELE_BUCKET_CLOCK, STELE_BUCKET_REGION, STELE_BUCKET_DENIED,
        STELE_BUCKET_NO_BUCKET, STELE_BUCKET_NO_OBJECT,   STELE_BUCKET_SETUP, STELE_BUCKET_CORRUPT};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lasting); i++) {
        if (strcmp(cause, stele_bucket_cause_name(lasting[i])) == 0)
            return true;
    }
    return false;
}

int stele_backup_refresh(const struct stele_cli *cli, struct stele_client *client,
                         struct stele_backup_description **inout_backup)
{
    stele_backup_description_free(*inout_backup);
    const struct stele_result result = stele_backup_describe(client, inout_backup);
    return stele_cli_report_controlled(cli, &result);
}

bool stele_backup_has_other_writer(const struct stele_backup_description *backup)
{
    return strcmp(backup->writer_state, "contested") == 0 || strcmp(backup->writer_state, "stopped") == 0;
}
