/* The client on a loop that is not its own: lines of standard input become records as they come, while the loop waits
 * for the input and for the client at the same time. The same works with any loop that waits for descriptors.
 *
 *   cc own_loop.c $(pkg-config --cflags --libs stele) -o own_loop
 *   ./own_loop 127.0.0.1:7835 numbers */
#include <stele.h>

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct state {
    struct stele_producer *producer;
    char input[1 << 20]; /* read and not sent yet; as large as the default max.request.size */
    size_t bytes;
    unsigned long long lines; /* sent */
    bool is_at_end;
    int failed;
};

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    struct state *state = arg;
    if (delivery->result.code == STELE_ERR_OK) {
        printf("partition %d offset %lld\n", delivery->partition, (long long)delivery->offset);
        return;
    }
    state->failed = 1;
    stele_producer_abort(state->producer, -1); /* later records must not follow the gap */
    fprintf(stderr, "line %llu %s: %s\n", (unsigned long long)delivery->tag,
            delivery->is_in_doubt ? "may be stored" : "is not stored", delivery->result.text);
}

static void read_input(struct state *state)
{
    ssize_t count = read(STDIN_FILENO, state->input + state->bytes, sizeof(state->input) - state->bytes);
    if (count >= 0) {
        state->bytes += (size_t)count;
        state->is_at_end = count == 0;
    } else if (errno != EINTR && errno != EAGAIN) {
        perror("cannot read the input");
        state->failed = 1;
    }
}

/* Sends the complete lines, and keeps the rest. The last line of the input needs no newline. */
static void send_lines(struct state *state)
{
    size_t sent = 0;
    while (sent < state->bytes && !state->failed) {
        const char *line = state->input + sent, *newline = memchr(line, '\n', state->bytes - sent);
        struct stele_message message = STELE_MESSAGE_INIT;
        message.value = line;
        message.value_bytes = newline != NULL ? (size_t)(newline - line) : state->bytes - sent;
        if (message.value_bytes == sizeof(state->input)) {
            fprintf(stderr, "line %llu is not stored: it has %zu bytes or more\n", state->lines + 1,
                    sizeof(state->input));
            state->failed = 1;
            break;
        }
        if (newline == NULL && !state->is_at_end)
            break;
        struct stele_result result = stele_producer_send(state->producer, &message, state->lines + 1);
        if (result.code == STELE_ERR_OK) {
            state->lines++;
            sent += message.value_bytes + (newline != NULL);
        } else if (result.is_retriable) {
            break; /* the producer's buffer is full; a delivery wakes the loop */
        } else {
            fprintf(stderr, "line %llu is not stored: %s\n", state->lines + 1, result.text);
            state->failed = 1;
        }
    }
    state->bytes -= sent;
    memmove(state->input, state->input + sent, state->bytes);
}

/* After a failure it sends no more lines, and waits for the outcome of those that it has sent. */
static int run(struct stele_client *client, struct state *state)
{
    for (;;) {
        /* A poll never waits here. Its callbacks may make room for more lines, and new records need another poll. */
        do
            send_lines(state);
        while (stele_client_poll(client, 0) > 0);
        const bool is_all_sent = state->is_at_end && state->bytes == 0;
        if ((is_all_sent || state->failed) && stele_producer_pending(state->producer) == 0)
            return state->failed;
        const bool wants_input = !state->failed && !state->is_at_end && state->bytes < sizeof(state->input);
        struct pollfd fds[2] = {{.fd = stele_client_fd(client), .events = POLLIN},
                                {.fd = wants_input ? STDIN_FILENO : -1, .events = POLLIN}};
        if (poll(fds, 2, stele_client_wait_ms(client)) < 0 && errno != EINTR) {
            perror("poll");
            return 1;
        }
        if (fds[1].revents != 0)
            read_input(state);
    }
}

int main(int argc, char **argv)
{
    struct stele_result result;
    static struct state state;
    int status = 1;
    if (argc != 3) {
        fprintf(stderr, "usage: own_loop HOST:PORT TOPIC\n");
        return 2;
    }
    struct stele_client *client = stele_client_new(argv[1], NULL, &result);
    if (client != NULL)
        state.producer = stele_producer_new(client, argv[2], NULL, delivered, &state, &result);
    if (state.producer == NULL)
        fprintf(stderr, "%s\n", result.text);
    else
        status = run(client, &state);
    stele_producer_free(state.producer);
    stele_client_free(client);
    return status;
}
