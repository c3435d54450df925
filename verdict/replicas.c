#include "verdict/replicas.h"

static bool contains(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id)
            return true;
    }
    return false;
}

bool stele_replicas_lack(const struct stele_replicas_facts *facts, size_t index)
{
    return !contains(facts->isr, facts->isr_count, facts->replicas[index]) &&
           !contains(facts->adding, facts->adding_count, facts->replicas[index]);
}

struct stele_replicas_verdict stele_replicas_judge(const struct stele_replicas_facts *facts)
{
    bool lacks_any = false;
    for (size_t i = 0; i < facts->replica_count; i++)
        lacks_any = lacks_any || stele_replicas_lack(facts, i);
    const char *state = !facts->has_leader                                ? "offline"
                        : facts->is_leader_silent                         ? "unknown"
                        : lacks_any                                       ? "under_replicated"
                        : facts->adding_count + facts->removing_count > 0 ? "reassigning"
                                                                          : "online";
    return (struct stele_replicas_verdict){
        .state = state, .lacks_replica = lacks_any, .is_under_replicated = lacks_any && facts->has_leader};
}
