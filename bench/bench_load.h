/* The interface between the workloads in bench_load.c and a client library. An error ends the program. */
#ifndef STELE_BENCH_BENCH_LOAD_H
#define STELE_BENCH_BENCH_LOAD_H

#include "client/stele.h"

/** One client. With --threads, several threads call send and poll at once. */
struct load_client {
    const char *servers, *topic;
    const struct stele_setting *settings; /* topic settings for create, client settings otherwise */
    int partitions;
    void *library, *handle, *queue; /* owned by the back end */
};

struct load_backend {
    const char *(*version)(void);
    void (*create_topic)(struct load_client *client, int replicas);
    void (*delete_topic)(struct load_client *client);
    /** Reports the leader and the ISR size of partition 0. */
    void (*describe_topic)(struct load_client *client, int *out_leader, int *out_isr_count);

    void (*open_producer)(struct load_client *client);
    /** The value stays valid and unchanged until the program ends. */
    void (*send)(struct load_client *client, int partition, void *value, size_t bytes);
    /** Waits up to wait_ms for acknowledgements and calls load_acknowledged for each one. */
    void (*poll)(struct load_client *client, int wait_ms);
    /** Sends what is buffered without waiting for linger.ms, and waits for all acknowledgements. */
    void (*flush)(struct load_client *client);

    void (*open_consumer)(struct load_client *client);
    /** Starts to fetch every partition from offset 0. */
    void (*assign)(struct load_client *client);
    /** Waits for at least one record and returns the number of records consumed. */
    int64_t (*consume)(struct load_client *client);
};

enum { LOAD_TIMEOUT_MS = 30000 };

extern const struct load_backend load_kafka, load_nats, load_stele;

void load_acknowledged(struct load_client *client);
/** Prints the message and ends the program with status 1. */
_Noreturn void load_fail(const char *message);

#endif
