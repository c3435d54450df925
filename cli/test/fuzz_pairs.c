/* Any text as NAME=VALUE arguments: refused, or taken with every name and value inside the text's length. */
#include "base/check.h"
#include "cli/common/pairs.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_cli_pairs *pairs = calloc(1, sizeof(*pairs));
    char *text = calloc(1, count + 1);
    const char *bad = NULL;
    size_t total = 0;
    memcpy(text, bytes, count);
    const bool is_taken = stele_cli_pairs(&(struct stele_cli_list){.items = {text}, .count = 1}, pairs, &bad);
    for (const struct stele_setting *setting = pairs->settings; setting->name != NULL; setting++)
        total += strlen(setting->name) + 1 + strlen(setting->value);
    STELE_ASSERT(total <= strlen(text) && (!is_taken || pairs->count > 0));
    free(text);
    free(pairs);
    return 0;
}
