/* What one authorization costs, and what an ACL change costs the control shard, from 10 to 100,000 ACLs. A produce or a
 * fetch needs one authorization for each of its topics. Times are CPU time. */
#include "bench/bench_util.h"
#include "host/system/heap.h"
#include "node/metadata/authorizer.h"

#include <stdio.h>
#include <string.h>

enum { ASKED = 1000, TEXT_BYTES = 48 };

enum shape { TOPICS, PREFIXES, PRINCIPALS, RANGES, SHAPES };

/* The topic and the user of the ACL `number`. Prefixes have 20 different lengths. */
static void name(enum shape shape, int number, char out_topic[TEXT_BYTES], char out_principal[TEXT_BYTES])
{
    (void)snprintf(out_topic, TEXT_BYTES, "team.%0*d.", shape == PREFIXES ? 6 + number % 20 : 6,
                   shape >= PRINCIPALS ? 0 : number);
    (void)snprintf(out_principal, TEXT_BYTES, "User:app-%d", shape == RANGES ? 0 : number);
}

static void fill(struct stele_image_security *image, struct stele_mem *mem, enum shape shape, int count)
{
    char topic[TEXT_BYTES], principal[TEXT_BYTES], host[TEXT_BYTES] = "*";
    const struct stele_acl_binding acl = {STELE_RESOURCE_TOPIC,
                                          topic,
                                          shape == PREFIXES ? STELE_PATTERN_PREFIXED : STELE_PATTERN_LITERAL,
                                          principal,
                                          host,
                                          STELE_OPERATION_WRITE,
                                          STELE_PERMISSION_ALLOW};
    const struct stele_metadata_record record = {.kind = STELE_METADATA_ACL, .u.acl = {.acls = &acl, .acl_count = 1}};
    for (int i = 0; i < count; i++) {
        name(shape, i, topic, principal);
        if (shape == RANGES) /* of 8 lengths; the first has the client */
            (void)snprintf(host, sizeof(host), "%d.%d.%d.0/%d", 192 + i / 65536, i / 256 % 256, (i + 2) % 256,
                           24 + i % 8);
        bench_check(stele_image_security_apply(image, mem, &record), "adding an ACL");
    }
}

static double decision_ns(const struct stele_security *security, enum shape shape, int count, int rounds)
{
    static char topics[ASKED][TEXT_BYTES], principals[ASKED][TEXT_BYTES];
    int allowed = 0;
    for (int i = 0; i < ASKED; i++)
        name(shape, i * 7919 % count, topics[i], principals[i]);
    const double from_s = bench_cpu_s();
    for (int i = 0; i < rounds * ASKED; i++) {
        const struct stele_authorizer authorizer = {
            .acls = security->acl_index,
            .is_super_user = stele_is_super_user("User:admin;User:node", principals[i % ASKED]),
            .principal = principals[i % ASKED],
            .host = "192.0.2.7"};
        allowed +=
            stele_authorize(&authorizer, STELE_OPERATION_WRITE, STELE_RESOURCE_TOPIC, topics[i % ASKED]).is_allowed;
    }
    const double took_s = bench_cpu_s() - from_s;
    bench_require(allowed == rounds * ASKED, "every request must be allowed");
    return took_s * 1e9 / allowed;
}

int main(int argc, char **argv)
{
    static const char *const shapes[] = {"a topic each", "a prefix each", "all on one topic", "a range each"};
    const bool is_quick = argc > 1 && strcmp(argv[1], "--quick") == 0;
    struct stele_mem mem;
    stele_mem_init(&mem, stele_heap_source(), 0);
    printf("%8s  %-18s %14s %14s\n", "ACLs", "shape", "decision, ns", "new view, us");
    for (int count = 10; count <= (is_quick ? 100 : 100000); count *= 10) {
        for (enum shape shape = TOPICS; shape < SHAPES; shape++) {
            struct stele_image_security image = {.copy = NULL};
            fill(&image, &mem, shape, count);
            const double from_s = bench_cpu_s();
            struct stele_security *security = stele_image_security_share(&image, &mem);
            const double view_us = (bench_cpu_s() - from_s) * 1e6;
            bench_require(security != NULL, "building a view");
            printf("%8d  %-18s %14.0f %14.0f\n", count, shapes[shape],
                   decision_ns(security, shape, count, is_quick ? 1 : 200), view_us);
            stele_security_unref(security);
            stele_image_security_deinit(&image, &mem);
        }
    }
    return 0;
}
