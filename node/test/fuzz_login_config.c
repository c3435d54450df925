/* A line of the credentials file, and ssl.principal.mapping.rules. */
#include "base/check.h"
#include "base/test/support.h"
#include "node/core/login_config.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_principal_mapping *mapping = NULL;
    struct stele_credentials line;
    struct stele_test_mem mem;
    char rules[256] = {0}, name[STELE_MAPPED_NAME_BYTES];
    if (stele_credentials_line((const char *)bytes, count, &line) == NULL && line.user[0] != 0)
        STELE_ASSERT(stele_user_problem(line.user) == NULL && stele_password_problem(line.password) == NULL);
    stele_test_mem_init(&mem);
    if (count > 0)
        memcpy(rules, bytes, stele_min_size(count, sizeof(rules) - 1));
    if (stele_principal_mapping_new(&mem.mem, rules, &mapping, NULL) == STELE_OK &&
        stele_principal_map(mapping, "CN=App,OU=Unit", name) == STELE_OK)
        STELE_ASSERT(name[0] != 0 && strlen(name) < sizeof(name));
    stele_principal_mapping_free(mapping);
    STELE_ASSERT(stele_mem_is_empty(&mem.mem));
    return 0;
}
