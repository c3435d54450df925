#include "host/client/doctor_run.h"

#include "doctor/gather.h"
#include "host/net/tcp.h"

enum { STOP_CHECK_MS = 100 };

static enum stele_err examine(const struct stele_doctor_options *options, struct stele_loop *loop,
                              struct stele_tcp *tcp, struct stele_report *out_report)
{
    struct stele_env *env = stele_loop_env(loop);
    struct stele_doctor_gather *gather = NULL;
    stele_tcp_connect_with(tcp, options->tls);
    enum stele_err err = stele_doctor_gather_new(env, stele_tcp_net(tcp), options->credentials, options->bootstrap,
                                                 options->timeout_ms, &gather);
    for (int64_t due_ms; err == STELE_OK && (due_ms = stele_doctor_gather_tick(gather)) != INT64_MAX;) {
        stele_loop_flush(loop);
        stele_loop_run_once(loop, stele_min_i64(stele_max_i64(due_ms - stele_env_mono_ms(env), 0), STOP_CHECK_MS));
        if (options->is_stopped != NULL && *options->is_stopped)
            err = STELE_CLOSED;
    }
    const struct stele_doctor_facts *facts = err == STELE_OK ? stele_doctor_gather_facts(gather) : NULL;
    if (facts != NULL) {
        err = stele_report_init(out_report, options->mem, facts, options->command_bootstrap);
        if (err != STELE_OK)
            stele_report_deinit(out_report);
    } else if (err == STELE_OK) {
        err = STELE_NO_MEMORY;
    }
    stele_doctor_gather_free(gather);
    return err;
}

enum stele_err stele_doctor_run(const struct stele_doctor_options *options, struct stele_report *out_report)
{
    struct stele_loop *loop = stele_loop_new(&(struct stele_loop_options){.mem = options->mem});
    struct stele_tcp *tcp = loop != NULL ? stele_tcp_new(loop) : NULL;
    /* A name server that does not respond must not extend the timeouts. */
    enum stele_err err = tcp != NULL ? stele_tcp_look_up_aside(tcp, stele_addresses_find) : STELE_NO_MEMORY;
    if (err == STELE_OK)
        err = examine(options, loop, tcp, out_report);
    stele_tcp_free(tcp);
    stele_loop_free(loop);
    return err;
}
