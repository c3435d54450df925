/* The rows of node/test/access_cases.def: a request of every API of both protocols, and the rights that it needs. */
#ifndef STELE_NODE_TEST_ACCESS_TABLE_H
#define STELE_NODE_TEST_ACCESS_TABLE_H

#include "node/test/access_world.h"

struct right {
    enum stele_operation operation; /* UNKNOWN ends a list */
    enum stele_resource_type type;
    const char *name;
};

struct outcome {
    int err;                 /* CLOSED: there was no response */
    struct stele_buf *bytes; /* the response; NULL without one */
};

struct access_case {
    const char *label;
    bool is_kafka;
    int api;
    struct right rights[4];
    struct outcome (*send)(const struct access_world *access, const char *user, const struct stele_buf *batch);
};

extern const struct access_case access_cases[];
extern const size_t access_case_count;

/** Whether the row needs the open transaction of "x". */
bool access_case_is_transactional(const struct access_case *of);
/** Sends the row's request on a new connection of `user`. The caller releases the outcome's bytes. */
struct outcome access_case_try(const struct access_world *access, const struct access_case *of, const char *user);
/** The response without its correlation id. */
struct stele_buf *access_encode(struct node_world *world, struct stele_response response);

#endif
