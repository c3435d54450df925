#include "cluster-tests/sim/cluster/cluster_kafka.h"

#include "base/check.h"
#include "base/cursor.h"
#include "cluster-tests/sim/runtime/sim_net_struct.h"

enum { LENGTH_BYTES = 4 };

static void opened(void *arg, enum stele_err err)
{
    struct cluster_kafka *kafka = arg;
    kafka->is_open = err == STELE_OK;
    if (err != STELE_OK)
        kafka->conn = NULL;
}

static void space(void *arg, uint8_t **out_at, size_t *out_bytes)
{
    struct cluster_kafka *kafka = arg;
    STELE_ASSERT(kafka->received_bytes < sizeof(kafka->frame));
    *out_at = kafka->frame + kafka->received_bytes;
    *out_bytes = sizeof(kafka->frame) - kafka->received_bytes;
}

static void received(void *arg, size_t count)
{
    ((struct cluster_kafka *)arg)->received_bytes += count;
}

static void sent(void *arg, size_t queued_bytes)
{
    (void)arg;
    (void)queued_bytes;
}

static void closed(void *arg, enum stele_err why)
{
    (void)why;
    ((struct cluster_kafka *)arg)->conn = NULL;
}

static bool is_open(const struct cluster_kafka *kafka)
{
    return kafka->is_open;
}

static bool has_response(const struct cluster_kafka *kafka)
{
    return kafka->received_bytes >= LENGTH_BYTES && kafka->received_bytes - LENGTH_BYTES >= stele_get_u32(kafka->frame);
}

static bool await(struct cluster_kafka *kafka, bool (*is_ready)(const struct cluster_kafka *), int64_t timeout_ms)
{
    struct stele_client_driver *driver = &kafka->sim->driver;
    int64_t until_ms = stele_env_mono_ms(driver->env) + timeout_ms;
    while (!is_ready(kafka) && kafka->conn != NULL && stele_env_mono_ms(driver->env) < until_ms)
        driver->wait(driver, until_ms);
    if (is_ready(kafka))
        return true;
    cluster_kafka_close(kafka);
    return false;
}

void cluster_kafka_hold(struct cluster_kafka *kafka, int64_t us)
{
    if (kafka->conn != NULL)
        (void)sim_net_hold(kafka->sim->world, kafka->conn->link->number, kafka->sim->net.host, us);
}

void cluster_kafka_close(struct cluster_kafka *kafka)
{
    if (kafka->conn != NULL)
        kafka->sim->net.net.ops->close(kafka->conn, false);
    kafka->conn = NULL;
}

bool cluster_kafka_connect(struct cluster_kafka *kafka, const char *address, int64_t timeout_ms)
{
    static const struct stele_conn_handler handler = {
        .opened = opened, .space = space, .received = received, .sent = sent, .closed = closed};
    struct sim_net *net = &kafka->sim->net;
    cluster_kafka_close(kafka);
    kafka->is_open = false;
    net->is_kafka = true;
    STELE_ASSERT(net->net.ops->connect(&net->net, address, &handler, kafka, &kafka->conn) == STELE_OK);
    net->is_kafka = false;
    return await(kafka, is_open, timeout_ms);
}

bool cluster_kafka_call(struct cluster_kafka *kafka, struct stele_arena *arena, int16_t api_key, int16_t version,
                        const union kafka_request *request, int64_t timeout_ms, union kafka_response *out_response)
{
    struct sim_client *sim = kafka->sim;
    struct kafka_header header = {api_key, version, ++kafka->correlation_id, sim->process.name};
    struct kafka_frame frame;
    if (kafka->conn == NULL)
        return false;
    kafka->received_bytes = 0;
    STELE_ASSERT(stele_kafka_request_encode(arena, &header, request, &frame) == STELE_OK);
    STELE_ASSERT(sim->net.net.ops->send(kafka->conn, frame.pieces, frame.piece_count) == STELE_OK);
    stele_buf_unref(frame.buf);
    if (!await(kafka, has_response, timeout_ms))
        return false;
    enum stele_err err = stele_kafka_response_decode(arena, kafka->frame + LENGTH_BYTES,
                                                     kafka->received_bytes - LENGTH_BYTES, &header, out_response);
    if (err != STELE_OK || header.correlation_id != kafka->correlation_id)
        sim_world_fail(sim->world, "%s gets a malformed response to version %d of Kafka's API %d", sim->process.name,
                       version, api_key);
    return true;
}
