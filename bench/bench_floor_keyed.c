/* The least CPU time that keyed traffic needs. Three processes each lead a third of the partitions, and follow the
 * others. A leader receives batches of one 1 KiB record, verifies their CRC-32C, appends each to its partition's file,
 * and sends them to both followers, which do the same and acknowledge. It then responds to the producer, and sends the
 * batches to a consumer from its memory. Prints the CPU microseconds of all replicas for each record.
 *
 *   bench_floor_keyed DIR PARTITIONS RECORDS_PER_SECOND RECORDS_PER_REQUEST SECONDS */
#include "base/crc32c.h"
#include "bench/bench_util.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { REPLICAS = 3, PARTITIONS_MAX = 4096, RUN_MAX = 64, QUEUE_MAX = 4096 };
/* Each leader has a connection to every other replica, by its number, and to these. */
enum { PRODUCER = REPLICAS, CONSUMER, PEERS };

struct batch {
    uint32_t crc; /* of the rest */
    int32_t partition;
    uint8_t rest[1086];
};

struct keyed {
    const char *dir;
    long partitions, rate, per_request, seconds;
    int near[REPLICAS][PEERS], far[REPLICAS][PEERS]; /* the leader's end, and the peer's */

    /* Of one replica. */
    int files[PARTITIONS_MAX];
    struct batch queue[QUEUE_MAX], received[RUN_MAX];
    long queued, delivered, acked[REPLICAS];
};

static const uint8_t acks[QUEUE_MAX]; /* a byte for each batch */

static uint32_t crc_of(const struct batch *batch)
{
    return stele_crc32c(0, (const uint8_t *)batch + sizeof(batch->crc), sizeof(*batch) - sizeof(batch->crc));
}

static void send_all(int fd, const void *bytes, size_t count)
{
    bench_require(send(fd, bytes, count, MSG_NOSIGNAL) == (ssize_t)count, "send");
}

/** Receives up to `most` whole batches, and appends them. Returns their number; 0: the connection has ended. */
static long append(struct keyed *keyed, int fd, struct batch *batches, long most)
{
    const ssize_t got = recv(fd, batches, (size_t)most * sizeof(*batches), 0);
    if (got <= 0)
        return 0;
    const size_t rest = (sizeof(*batches) - (size_t)got % sizeof(*batches)) % sizeof(*batches);
    bench_require(rest == 0 || recv(fd, (uint8_t *)batches + got, rest, MSG_WAITALL) == (ssize_t)rest, "recv");
    const long count = (long)(((size_t)got + rest) / sizeof(*batches));
    for (const struct batch *batch = batches; batch < batches + count; batch++) {
        bench_require(crc_of(batch) == batch->crc, "the CRC of a batch");
        bench_require(write(keyed->files[batch->partition], batch, sizeof(*batch)) == sizeof(*batch), "write");
    }
    return count;
}

static bool lead(struct keyed *keyed, int self)
{
    struct batch *batches = &keyed->queue[keyed->queued % QUEUE_MAX];
    bench_require(keyed->queued - keyed->delivered <= QUEUE_MAX - RUN_MAX, "followers that keep up");
    const long count = append(keyed, keyed->near[self][PRODUCER], batches,
                              stele_min_i64(RUN_MAX, QUEUE_MAX - keyed->queued % QUEUE_MAX));
    for (int follower = 0; follower < REPLICAS && count > 0; follower++) {
        if (follower != self)
            send_all(keyed->near[self][follower], batches, (size_t)count * sizeof(*batches));
    }
    keyed->acked[self] = keyed->queued += count;
    return count > 0;
}

static bool follow(struct keyed *keyed, int fd)
{
    const long count = append(keyed, fd, keyed->received, RUN_MAX);
    if (count > 0)
        send_all(fd, acks, (size_t)count);
    return count > 0;
}

static bool take_acks(struct keyed *keyed, int self, int follower)
{
    const ssize_t got = recv(keyed->near[self][follower], keyed->received, QUEUE_MAX, 0);
    keyed->acked[follower] += got > 0 ? got : 0;
    const long committed = stele_min_i64(keyed->acked[0], stele_min_i64(keyed->acked[1], keyed->acked[2]));
    while (keyed->delivered < committed) {
        const long at = keyed->delivered % QUEUE_MAX;
        const size_t count = (size_t)stele_min_i64(committed - keyed->delivered, QUEUE_MAX - at);
        send_all(keyed->near[self][PRODUCER], acks, count);
        send_all(keyed->near[self][CONSUMER], &keyed->queue[at], count * sizeof(struct batch));
        keyed->delivered += (long)count;
    }
    return got > 0;
}

static void watch(int poller, int fd, int tag)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = tag};
    bench_require(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
}

/** Returns its CPU seconds, without the time to create the files, once a connection has ended. */
static double replicate(struct keyed *keyed, int self)
{
    const int poller = epoll_create1(0);
    for (long partition = 0; partition < keyed->partitions; partition++) {
        keyed->files[partition] = open(keyed->dir, O_TMPFILE | O_WRONLY, 0600);
        bench_require(keyed->files[partition] >= 0, keyed->dir);
    }
    for (int leader = 0; leader < REPLICAS; leader++) {
        close(keyed->far[leader][PRODUCER]);
        watch(poller, leader == self ? keyed->near[self][PRODUCER] : keyed->near[self][leader], leader);
        if (leader != self)
            watch(poller, keyed->far[leader][self], REPLICAS + leader);
    }
    send_all(keyed->near[self][PRODUCER], acks, 1);
    const double began_s = bench_cpu_s();
    for (bool goes_on = true; goes_on;) {
        struct epoll_event events[2 * REPLICAS];
        const int count = epoll_wait(poller, events, 2 * REPLICAS, -1);
        for (int i = 0; i < count && goes_on; i++) {
            const int tag = events[i].data.fd;
            goes_on = tag == self      ? lead(keyed, self)
                      : tag < REPLICAS ? take_acks(keyed, self, tag)
                                       : follow(keyed, keyed->far[tag - REPLICAS][self]);
        }
    }
    return bench_cpu_s() - began_s;
}

/** Reads what has arrived for the producer and the consumer. Returns the consumer's bytes. */
static long drain(struct keyed *keyed)
{
    long bytes = 0;
    for (int leader = 0; leader < REPLICAS; leader++) {
        for (int peer = PRODUCER; peer <= CONSUMER; peer++) {
            const ssize_t got = recv(keyed->far[leader][peer], keyed->queue, sizeof(keyed->queue), MSG_DONTWAIT);
            bench_require(got != 0, "a replica");
            bytes += peer == CONSUMER && got > 0 ? got : 0;
        }
    }
    return bytes;
}

/** Sends a request to each leader in turn, and returns the number of records once all are delivered. */
static long produce(struct keyed *keyed)
{
    const long requests = keyed->rate * keyed->seconds / keyed->per_request, each = keyed->partitions / REPLICAS;
    long consumed = 0;
    struct timespec due;
    for (int leader = 0; leader < REPLICAS; leader++)
        bench_require(recv(keyed->far[leader][PRODUCER], keyed->queue, 1, 0) == 1, "a replica");
    bench_require(clock_gettime(CLOCK_MONOTONIC, &due) == 0, "the clock");
    for (long request = 0; consumed < requests * keyed->per_request * (long)sizeof(struct batch); request++) {
        for (long i = 0; i < keyed->per_request; i++) {
            struct batch *batch = &keyed->received[i];
            batch->partition =
                (int32_t)((request / REPLICAS * keyed->per_request + i) % each * REPLICAS + request % REPLICAS);
            batch->crc = crc_of(batch);
        }
        if (request < requests)
            send_all(keyed->far[request % REPLICAS][PRODUCER], keyed->received,
                     (size_t)keyed->per_request * sizeof(struct batch));
        if (request % REPLICAS + 1 < REPLICAS)
            continue;
        bench_require(request < 2 * requests + 1000, "a delivery of every record");
        const long ns = due.tv_nsec + REPLICAS * keyed->per_request * 1000000000 / keyed->rate;
        due = (struct timespec){.tv_sec = due.tv_sec + ns / 1000000000, .tv_nsec = ns % 1000000000};
        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
        consumed += drain(keyed);
    }
    return requests * keyed->per_request;
}

static void connect_all(struct keyed *keyed)
{
    const int one = 1;
    for (int leader = 0; leader < REPLICAS; leader++) {
        for (int peer = 0; peer < PEERS; peer++) {
            bench_socket_pair(&keyed->near[leader][peer], &keyed->far[leader][peer]);
            bench_require(setsockopt(keyed->near[leader][peer], IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)) == 0 &&
                              setsockopt(keyed->far[leader][peer], IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)) == 0,
                          "TCP_NODELAY");
        }
    }
}

int main(int argc, char **argv)
{
    static struct keyed keyed;
    long *numbers[] = {&keyed.partitions, &keyed.rate, &keyed.per_request, &keyed.seconds};
    for (int i = 0; i < 4 && argc == 6; i++)
        *numbers[i] = strtol(argv[2 + i], NULL, 10);
    if (keyed.partitions < REPLICAS || keyed.partitions > PARTITIONS_MAX || keyed.per_request < 1 ||
        keyed.per_request > RUN_MAX || keyed.rate < keyed.per_request || keyed.seconds < 1) {
        (void)fprintf(stderr,
                      "usage: bench_floor_keyed DIR PARTITIONS RECORDS_PER_SECOND RECORDS_PER_REQUEST SECONDS, with %d "
                      "to %d partitions and 1 to %d records per request\n",
                      REPLICAS, PARTITIONS_MAX, RUN_MAX);
        return 2;
    }
    keyed.dir = argv[1];
    double *cpu_s = mmap(NULL, sizeof(double[REPLICAS]), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (cpu_s == MAP_FAILED) {
        perror("mmap");
        return 1;
    }
    connect_all(&keyed);
    for (int replica = 0; replica < REPLICAS; replica++) {
        const pid_t child = fork();
        bench_require(child >= 0, "fork");
        if (child == 0) {
            cpu_s[replica] = replicate(&keyed, replica);
            _exit(0);
        }
    }
    for (int leader = 0; leader < REPLICAS; leader++)
        close(keyed.near[leader][PRODUCER]);
    const long records = produce(&keyed);
    for (int leader = 0; leader < REPLICAS; leader++)
        close(keyed.far[leader][PRODUCER]);
    for (int status; wait(&status) > 0;)
        bench_require(status == 0, "a replica");
    printf("%f\n", (cpu_s[0] + cpu_s[1] + cpu_s[2]) * 1e6 / (double)records);
    return 0;
}
