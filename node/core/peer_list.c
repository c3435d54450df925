#include "node/core/peer_list.h"

#include <stdio.h>
#include <string.h>

int32_t stele_peer_list_id(const struct stele_peer_list *list, int index)
{
    return list->has_ids ? list->ids[index] : index + 1;
}

int stele_peer_list_find(const struct stele_peer_list *list, int32_t node_id)
{
    int index = list->count - 1;
    while (index >= 0 && stele_peer_list_id(list, index) != node_id)
        index--;
    return index;
}

/* Removes "ID@" from the entry. -1: it has none. */
static int32_t take_id(const char **from, size_t *bytes)
{
    const size_t digits = strspn(*from, "0123456789");
    int64_t id = 0;
    if (digits == 0 || digits > 10 || (*from)[digits] != '@')
        return -1;
    for (size_t i = 0; i < digits; i++)
        id = id * 10 + ((*from)[i] - '0');
    if (id > INT32_MAX)
        return -1;
    *from += digits + 1;
    *bytes -= digits + 1;
    return (int32_t)id;
}

static enum stele_err insert(struct stele_peer_list *list, int32_t id, const char address[STELE_ADDRESS_BYTES],
                             struct stele_error *error)
{
    if (list->count > 0 && list->has_ids != (id >= 0))
        return stele_error_set(error, STELE_INVALID_CONFIG, "peers: write ID@ before every address, or before none");
    list->has_ids = id >= 0;
    if (stele_peer_list_find(list, id) >= 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, "peers: id %d appears twice: list each node once", (int)id);
    int at = list->count++;
    for (; list->has_ids && at > 0 && list->ids[at - 1] > id; at--) {
        list->ids[at] = list->ids[at - 1];
        memcpy(list->addresses[at], list->addresses[at - 1], STELE_ADDRESS_BYTES);
    }
    list->ids[at] = id;
    memcpy(list->addresses[at], address, STELE_ADDRESS_BYTES);
    return STELE_OK;
}

static enum stele_err take(struct stele_peer_list *list, const char *from, size_t bytes, struct stele_error *error)
{
    const int32_t id = take_id(&from, &bytes);
    char address[STELE_ADDRESS_BYTES], host[STELE_HOST_BYTES];
    int32_t port = 0;
    if (list->count == STELE_VOTERS_MAX)
        return stele_error_set(error, STELE_INVALID_CONFIG, "peers: at most %d are allowed", (int)STELE_VOTERS_MAX);
    bool is_good = bytes < sizeof(address) && memchr(from, '@', bytes) == NULL;
    if (is_good) {
        memcpy(address, from, bytes);
        address[bytes] = 0;
        is_good = stele_address_split(address, host, &port) == STELE_OK && !stele_host_is_any(host) && port > 0;
    }
    if (!is_good)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "peers: '%.*s' is no address of a node: write HOST:PORT of its peer listener",
                               (int)(bytes < 200 ? bytes : 200), from);
    stele_address_join(host, port, address);
    for (int i = 0; i < list->count; i++) {
        if (strcmp(list->addresses[i], address) == 0)
            return stele_error_set(error, STELE_INVALID_CONFIG, "peers: %s appears twice: list each node once",
                                   address);
    }
    return insert(list, id, address, error);
}

enum stele_err stele_peer_list_parse(const char *text, struct stele_peer_list *out_list, struct stele_error *error)
{
    struct stele_peer_list list = {.count = 0};
    const char *at = text;
    while (at != NULL && text[strspn(text, " \t")] != 0) {
        const char *from = at + strspn(at, " \t");
        size_t bytes = strcspn(from, ",");
        at = from[bytes] == ',' ? from + bytes + 1 : NULL;
        while (bytes > 0 && (from[bytes - 1] == ' ' || from[bytes - 1] == '\t'))
            bytes--;
        enum stele_err err = take(&list, from, bytes, error);
        if (err != STELE_OK)
            return err;
    }
    list.has_ids = list.has_ids && (list.ids[0] != 1 || list.ids[list.count - 1] != list.count);
    *out_list = list;
    return STELE_OK;
}

void stele_peer_list_text(const struct stele_peer_list *list, char out_text[STELE_PEERS_TEXT_BYTES])
{
    size_t at = 0;
    out_text[0] = 0;
    for (int i = 0; i < list->count; i++) {
        char id[16] = "";
        if (list->has_ids)
            (void)snprintf(id, sizeof(id), "%d@", (int)list->ids[i]);
        at += (size_t)snprintf(out_text + at, STELE_PEERS_TEXT_BYTES - at, "%s%s%s", i > 0 ? "," : "", id,
                               list->addresses[i]);
    }
}
