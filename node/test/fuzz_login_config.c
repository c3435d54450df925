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
    struct stele_mapped_names names;
    char rules[256] = {0};
    if (stele_credentials_line((const char *)bytes, count, &line) == NULL && line.user[0] != 0)
        STELE_ASSERT(stele_user_problem(line.user) == NULL && stele_password_problem(line.password) == NULL);
    stele_test_mem_init(&mem);
    if (count > 0)
        memcpy(rules, bytes, stele_min_size(count, sizeof(rules) - 1));
    if (stele_principal_mapping_new(&mem.mem, rules, &mapping, NULL) == STELE_OK &&
        stele_principal_map(mapping, "CN=App,STREET=Main", "CN=App,street=Main", &names) == STELE_OK)
        STELE_ASSERT(names.name[0] != 0 && strlen(names.name) < sizeof(names.name) &&
                     strcmp(names.name, names.legacy_name) != 0);
    stele_principal_mapping_free(mapping);
    STELE_ASSERT(stele_mem_is_empty(&mem.mem));
    return 0;
}
