/* SaslHandshake and SaslAuthenticate. */
#include "node/kafka/kafka_call.h"
#include "node/net/login.h"

static void respond_to_handshake(struct stele_server_call *call, const struct stele_login_reply *reply)
{
    struct kafka_call *kafka = call->state;
    struct kafka_sasl_handshake_response *response = &kafka->response.sasl_handshake;
    const char *names[STELE_MECHANISMS_MAX];
    if (reply->err == STELE_OK)
        call->session->login->is_raw = kafka->header.version == 0;
    response->error_code = stele_err_wire(reply->err);
    response->mechanisms = names;
    response->mechanisms_count = stele_login_mechanisms(call, names);
    stele_kafka_respond(kafka, true);
}

void stele_kafka_sasl_handshake(struct kafka_call *kafka)
{
    struct stele_server_call *call = kafka->call;
    if (kafka->header.version == 0 && call->session->identity != NULL && call->session->listener->has_sasl) {
        stele_login_refuse(call, STELE_ILLEGAL_SASL_STATE, "re-authentication needs SaslHandshake version 1", NULL,
                           respond_to_handshake);
        return;
    }
    if (stele_login_choose(call, kafka->request.sasl_handshake.mechanism, respond_to_handshake))
        respond_to_handshake(call, &(struct stele_login_reply){.message = ""});
}

static void respond_to_authenticate(struct stele_server_call *call, const struct stele_login_reply *reply)
{
    struct kafka_call *kafka = call->state;
    kafka->response.sasl_authenticate =
        (struct kafka_sasl_authenticate_response){.error_code = stele_err_wire(reply->err),
                                                  .error_message = stele_kafka_message(reply->message),
                                                  .auth_bytes = {reply->token, reply->token_bytes},
                                                  .session_lifetime_ms = reply->lifetime_ms};
    stele_kafka_respond(kafka, true);
}

void stele_kafka_sasl_authenticate(struct kafka_call *kafka)
{
    const struct kafka_bytes *token = &kafka->request.sasl_authenticate.auth_bytes;
    stele_login_step(kafka->call, token->at, token->count, respond_to_authenticate);
}
