/* Any bytes as a reassignment plan: an error text, or at least one partition, all within their bounds. */
#include "cli/cluster/plan_file.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_plan_file plan = {.count = 0};
    const bool needs_replicas = count % 2 == 0;
    const bool is_read = stele_plan_file_read(&plan, (const char *)bytes, count, needs_replicas);
    bool is_valid = is_read ? plan.count > 0 : plan.error[0] != 0;
    for (size_t i = 0; is_read && i < plan.count; i++) {
        const struct stele_plan_entry *entry = &plan.entries[i];
        is_valid = is_valid && entry->name.topic[0] != 0 && entry->name.partition >= 0 &&
                   entry->replica_count >= needs_replicas && entry->replica_count <= STELE_PLAN_REPLICAS_MAX;
    }
    stele_plan_file_deinit(&plan);
    if (!is_valid)
        __builtin_trap();
    return 0;
}
