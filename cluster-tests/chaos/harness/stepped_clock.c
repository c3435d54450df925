/* Loaded with LD_PRELOAD, it moves the monotonic and the wall clock forward by whole days, in all processes that share
 * the file that STEPPED_CLOCK names (stepped_clock.py). A file's time moves by the days before it was written. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { DAY_S = 86400, DAYS_MAX = 8191, BILLION = 1000000000, NOTICE_NS = 100000000 };

struct steps {
    _Atomic int64_t days;
    int64_t real_ns[DAYS_MAX]; /* the real time of each step */
};

static struct steps no_steps;
static const struct steps *steps = &no_steps;

__attribute__((constructor)) static void map_steps(void)
{
    const char *path = getenv("STEPPED_CLOCK");
    const int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    steps = mmap(NULL, sizeof(*steps), PROT_READ, MAP_SHARED, fd, 0);
    if (steps == MAP_FAILED)
        abort();
    close(fd);
}

/* Declares `real`, the C library's function. */
#define REAL(name)                                                                                                     \
    static __typeof__(name) *_Atomic real;                                                                             \
    if (real == NULL)                                                                                                  \
    real = (__typeof__(name) *)dlsym(RTLD_NEXT, #name)

static int64_t ns_of(struct timespec at)
{
    return at.tv_sec * BILLION + at.tv_nsec;
}

static int real_clock(clockid_t clock, struct timespec *out_time)
{
    REAL(clock_gettime);
    return real(clock, out_time);
}

int clock_gettime(clockid_t clock, struct timespec *out_time)
{
    const int status = real_clock(clock, out_time);
    if (clock == CLOCK_REALTIME || clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE)
        out_time->tv_sec += steps->days * DAY_S;
    return status;
}

time_t time(time_t *out_time)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (out_time != NULL)
        *out_time = now.tv_sec;
    return now.tv_sec;
}

/* A timer fires early, so that its loop notices a step. */
int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *out_old)
{
    REAL(timerfd_settime);
    struct timespec now;
    if ((flags & TFD_TIMER_ABSTIME) == 0)
        return real(fd, flags, value, out_old);
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    const int64_t left_ns = ns_of(value->it_value) - ns_of(now), wait_ns = left_ns < NOTICE_NS ? left_ns : NOTICE_NS;
    return real(fd, 0, &(struct itimerspec){.it_value.tv_nsec = wait_ns > 0 ? wait_ns : 1}, out_old);
}

/* A time in the real future was set by a program, from the stepped clock. */
static int move_file_time(int status, struct stat *file)
{
    struct timespec now;
    if (status != 0 || real_clock(CLOCK_REALTIME, &now) != 0 || file->st_mtime > now.tv_sec)
        return status;
    int64_t days = steps->days;
    while (days > 0 && ns_of(file->st_mtim) < steps->real_ns[days - 1])
        days--;
    file->st_mtime += days * DAY_S;
    return status;
}

int stat(const char *path, struct stat *out_file)
{
    REAL(stat);
    return move_file_time(real(path, out_file), out_file);
}

int lstat(const char *path, struct stat *out_file)
{
    REAL(lstat);
    return move_file_time(real(path, out_file), out_file);
}

int fstat(int fd, struct stat *out_file)
{
    REAL(fstat);
    return move_file_time(real(fd, out_file), out_file);
}

int fstatat(int dir, const char *path, struct stat *out_file, int flags)
{
    REAL(fstatat);
    return move_file_time(real(dir, path, out_file, flags), out_file);
}
