#include "host/disk/sync_times.h"

#include <pthread.h>

enum { DEVICES_MAX = 64, SAMPLES = 5, AGE_US_MAX = 300 * 1000 * 1000 };

struct device {
    dev_t id;
    unsigned next;
    int64_t took_us[SAMPLES], ended_us[SAMPLES];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct device devices[DEVICES_MAX];
static int device_count;

static int position_of(dev_t id)
{
    int at = 0;
    while (at < device_count && devices[at].id != id)
        at++;
    return at;
}

void stele_sync_times_add(dev_t device, int64_t began_us, int64_t ended_us)
{
    pthread_mutex_lock(&mutex);
    const int at = position_of(device);
    if (at < DEVICES_MAX) {
        struct device *known = &devices[at];
        device_count += at == device_count;
        known->id = device;
        known->took_us[known->next] = ended_us - began_us;
        known->ended_us[known->next] = ended_us;
        known->next = (known->next + 1) % SAMPLES;
    }
    pthread_mutex_unlock(&mutex);
}

int64_t stele_sync_times_median_us(dev_t device, int64_t now_us)
{
    int64_t sorted[SAMPLES] = {0};
    pthread_mutex_lock(&mutex);
    const int at = position_of(device);
    for (int i = 0; at < device_count && i < SAMPLES; i++) {
        const int64_t us = now_us - devices[at].ended_us[i] <= AGE_US_MAX ? devices[at].took_us[i] : 0;
        int to = i;
        for (; to > 0 && sorted[to - 1] > us; to--)
            sorted[to] = sorted[to - 1];
        sorted[to] = us;
    }
    pthread_mutex_unlock(&mutex);
    return sorted[SAMPLES / 2];
}
