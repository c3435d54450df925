/* The least CPU time that replicated writes need. Each replica is a process that receives 1 MB batches over the
 * loopback interface, computes their CRC-32C, appends them to a file and starts write-back as steled does. The first
 * one also forwards them to the others with sendfile. Prints the CPU seconds of all replicas for each GB written.
 *
 *   bench_floor DIR REPLICAS MEGABYTES */
#include "base/crc32c.h"
#include "bench/bench_util.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BATCH_BYTES = 1000000, WRITE_BACK_BYTES = 4 << 20, REPLICAS_MAX = 9 };

struct floor {
    const char *dir;
    long replicas, batches;
    int senders[REPLICAS_MAX], receivers[REPLICAS_MAX]; /* the two ends of the connection to each replica */
    uint8_t batch[BATCH_BYTES];
    uint32_t crc;
};

/** Returns its CPU seconds, without the time to delete the file. */
static double replicate(struct floor *floor, int replica)
{
    const int file = open(floor->dir, O_TMPFILE | O_RDWR, 0600);
    bench_require(file >= 0, floor->dir);
    for (off_t start = 0, written_back = 0; start < floor->batches * BATCH_BYTES; start += BATCH_BYTES) {
        const off_t end = start + BATCH_BYTES;
        bench_require(recv(floor->receivers[replica], floor->batch, BATCH_BYTES, MSG_WAITALL) == BATCH_BYTES, "recv");
        bench_require(stele_crc32c(0, floor->batch, BATCH_BYTES) == floor->crc, "the CRC of a batch");
        bench_require(pwrite(file, floor->batch, BATCH_BYTES, start) == BATCH_BYTES, "pwrite");
        for (int follower = 1; replica == 0 && follower < floor->replicas; follower++) {
            for (off_t at = start; at < end;)
                bench_require(sendfile(floor->senders[follower], file, &at, (size_t)(end - at)) > 0, "sendfile");
        }
        if (end - written_back >= WRITE_BACK_BYTES) {
            bench_require(sync_file_range(file, written_back, end - written_back, SYNC_FILE_RANGE_WRITE) == 0, "sync");
            written_back = end;
        }
    }
    return bench_cpu_s();
}

/** If one process fails, the others see their connections close. */
static void keep_own_ends(const struct floor *floor, int replica)
{
    for (int other = 0; other < floor->replicas; other++) {
        if (other != replica)
            close(floor->receivers[other]);
        if (replica != (other == 0 ? -1 : 0))
            close(floor->senders[other]);
    }
}

int main(int argc, char **argv)
{
    static struct floor floor;
    if (argc == 4)
        floor.dir = argv[1], floor.replicas = strtol(argv[2], NULL, 10), floor.batches = strtol(argv[3], NULL, 10);
    if (floor.replicas < 1 || floor.replicas > REPLICAS_MAX || floor.batches < 1) {
        (void)fprintf(stderr, "usage: bench_floor DIR REPLICAS MEGABYTES, with 1 to %d replicas\n", REPLICAS_MAX);
        return 2;
    }
    double *cpu_s = mmap(NULL, sizeof(double[REPLICAS_MAX]), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (cpu_s == MAP_FAILED) {
        perror("mmap");
        return 1;
    }
    memset(floor.batch, 'x', BATCH_BYTES);
    floor.crc = stele_crc32c(0, floor.batch, BATCH_BYTES);
    for (int replica = 0; replica < floor.replicas; replica++)
        bench_socket_pair(&floor.senders[replica], &floor.receivers[replica]);
    for (int replica = 0; replica < floor.replicas; replica++) {
        const pid_t child = fork();
        bench_require(child >= 0, "fork");
        if (child == 0) {
            keep_own_ends(&floor, replica);
            cpu_s[replica] = replicate(&floor, replica);
            _exit(0);
        }
    }
    keep_own_ends(&floor, -1);
    for (long batch = 0; batch < floor.batches; batch++)
        bench_require(send(floor.senders[0], floor.batch, BATCH_BYTES, MSG_NOSIGNAL) == BATCH_BYTES, "send");
    for (int status; wait(&status) > 0;)
        bench_require(status == 0, "a replica");
    double total_s = 0;
    for (int replica = 0; replica < floor.replicas; replica++)
        total_s += cpu_s[replica];
    printf("%f\n", total_s / ((double)floor.batches * (double)BATCH_BYTES / 1e9));
    return 0;
}
