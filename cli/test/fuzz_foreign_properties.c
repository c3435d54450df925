/* Any text as inline PEM and as a list: the results fit, and restoring PEM text a second time changes nothing. */
#include "host/client/foreign_properties.h"

#include "base/address.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    char pem[512], again[512], *text = calloc(1, count + 1);
    memcpy(text, bytes, count);
    (void)stele_foreign_property_find(text, text);
    const bool is_valid = !stele_foreign_pem(text, pem, sizeof(pem)) ||
                          (stele_foreign_pem(pem, again, sizeof(again)) && strcmp(pem, again) == 0);
    stele_foreign_addresses(text);
    (void)stele_address_list_names_tls(text);
    stele_address_list_drop_names(text);
    stele_foreign_tls_versions(text);
    free(text);
    if (!is_valid)
        __builtin_trap();
    return 0;
}
