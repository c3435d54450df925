/* What the comparison with other libraries (cluster-tests/compat/schema_codecs.py) does not draw: bad data, limits,
 * defaults, and the types that they lack. */
#include "base/test/support.h"
#include "schema/record_encoder.h"

#include <stdio.h>

#define DATA(text) text, sizeof(text) - 1
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define FIXED(size, more) "{'type':'fixed','name':'F','size':" #size more "}"
#define RECORD(type) "{'type':'record','name':'R','fields':[{'name':'a','type':" type "}]}"
#define MONEY FIXED(2, ",'logicalType':'decimal','precision':4,'scale':2")
#define JSON "json"

/* syntax = "proto3"; message M { M m = 1; repeated int32 n = 2; google.protobuf.Timestamp t = 3; X x = 4; } */
static const char descriptors[] = "\x0a\x56\x22\x4c\x0a\x01M"
                                  "\x12\x08\x0a\x01m\x18\x01\x32\x01M"
                                  "\x12\x09\x0a\x01n\x18\x02\x20\x03\x28\x05"
                                  "\x12\x20\x0a\x01t\x18\x03\x32\x19google.protobuf.Timestamp"
                                  "\x12\x10\x0a\x01x\x18\x04\x32\x09missing.X"
                                  "\x62\x06proto3";

/* A single quote stands for a double one. */
struct row {
    const char *schema; /* Avro's, JSON, or NULL for the descriptors */
    const char *json, *data;
    size_t count;
};

struct fixture {
    struct stele_test_mem mem;
    struct stele_schema schema;
    struct stele_record_encoder encoder;
    struct stele_error error;
    char json[1024];
};

static size_t requote(const char *text, char out[1024])
{
    const int count = snprintf(out, 1024, "%s", text);
    for (char *at = out; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    return (size_t)count;
}

static void set_up(struct fixture *f, const struct row *row)
{
    stele_test_mem_init(&f->mem);
    stele_schema_init(&f->schema, &f->mem.mem, 0);
    stele_record_encoder_init(&f->encoder, &f->schema, (struct stele_schema_id){.count = 0}, 6 << 20);
    if (row->schema == NULL) {
        assert_int_equal(stele_schema_from_descriptors(&f->schema, DATA(descriptors), &f->error), STELE_OK);
    } else if (strcmp(row->schema, JSON) == 0) {
        f->schema.format = STELE_SCHEMA_JSON;
    } else {
        f->schema.avro = stele_avro_parse(&f->encoder.conv, &f->schema.arena, &(struct stele_type_names){{NULL}},
                                          f->json, requote(row->schema, f->json));
        assert_non_null(f->schema.avro);
    }
    requote(row->json, f->json);
}

/* Compares the output with `wanted`, or the error if `wanted` starts with an exclamation mark. */
static void finish(struct fixture *f, enum stele_err err, const char *wanted, size_t count)
{
    if (wanted[0] == '!' ? err != STELE_MALFORMED || strstr(f->error.text, wanted + 1) == NULL
                         : err != STELE_OK || f->encoder.conv.count != count ||
                               (count > 0 && memcmp(f->encoder.conv.bytes, wanted, count) != 0))
        fail_msg("%s: got '%.*s' %s", f->json, (int)stele_min_size(f->encoder.conv.count, 200), f->encoder.conv.bytes,
                 err != STELE_OK ? f->error.text : "");
    stele_record_encoder_deinit(&f->encoder);
    stele_schema_deinit(&f->schema);
    stele_test_mem_check_empty(&f->mem);
}

static void check_decoding(const struct row *row)
{
    const struct stele_conv_input input = {(const uint8_t *)row->data, (const uint8_t *)row->data + row->count};
    struct fixture f;
    set_up(&f, row);
    if (row->schema != NULL)
        stele_avro_decode(&f.encoder.conv, f.schema.avro, input);
    else
        stele_pb_decode(&f.encoder.conv, &f.schema.protobuf, f.schema.protobuf.file->nested, input);
    finish(&f, stele_conv_result(&f.encoder.conv, &f.error), f.json, strlen(f.json));
}

static void check_notation(const struct row *row, enum stele_avro_notation notation)
{
    struct fixture f;
    set_up(&f, row);
    f.encoder.notation = notation;
    finish(&f, stele_record_encode(&f.encoder, NULL, f.json, strlen(f.json), &f.error), row->data, row->count);
}

static void check_encoding(const struct row *row)
{
    check_notation(row, STELE_AVRO_JSON_PLAIN);
}

static void test_both_directions(void **state)
{
    static const struct row rows[] = {
        {"'long'", "9223372036854775807", DATA("\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01")},
        {"'string'", "'\\u0000\\u009b\\n'", DATA("\x08\0\xc2\x9b\n")},
        {"'bytes'", "'YWI='", DATA("ab")},
        {"'float'", "0.1", DATA("\xcd\xcc\xcc\x3d")},
        {"['null','int']", "1", DATA("\2\2")},
        {"['long','int']", "{'int':1}", DATA("\2\2")},
        {"['int',{'type':'map','values':'int'}]", "{'int':1}", DATA("\2\2\6int\2\0")},
        {LOGICAL("long", "timestamp-nanos"), "'1677-09-21T00:12:43.145224192Z'",
         DATA("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")},
        {LOGICAL("long", "local-timestamp-millis"), "'1969-12-31T23:59:59.999'", DATA("\1")},
        {LOGICAL("int", "date"), "2147483647", DATA("\xfe\xff\xff\xff\x0f")},
        {LOGICAL("long", "date"), "1", DATA("\2")},
        {MONEY, "'-0.01'", DATA("\xff\xff")},
        {FIXED(16, ",'logicalType':'uuid'"), "'61626364-6566-6768-696a-6b6c6d6e6f70'", DATA("abcdefghijklmnop")},
        {FIXED(12, ",'logicalType':'duration'"), "{'months':1,'days':2,'milliseconds':256}",
         DATA("\1\0\0\0\2\0\0\0\0\1\0\0")},
        {NULL, "{'m':{},'n':[1,0],'t':'1970-01-01T00:00:01Z'}", DATA("\x0a\0\x12\2\1\0\x1a\2\x08\1")},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        check_decoding(&rows[i]);
        check_encoding(&rows[i]);
    }
}

static void test_decoding(void **state)
{
    static const struct row rows[] = {
        {"{'type':'array','items':'int'}", "[1,2,3]", DATA("\3\4\2\4\2\6\0")},
        {"{'type':'array','items':'null'}", "!more than 1048576 empty values", DATA("\xfe\xff\xff\xff\x7f\0")},
        {"{'type':'array','items':" RECORD("'null'") "}", "!field [524288].a: ", DATA("\xfe\xff\xff\xff\x7f\0")},
        {"{'type':'array','items':{'type':'record','name':'R','fields':[{'name':'a_name_that_is_printed_for_each_item',"
         "'type':'null'}]}}",
         "!more than 6291456 bytes", DATA("\xfe\xff\x7f\0")},
        {RECORD("'R'"), "!more than 100 levels", DATA("")},
        {RECORD("'string'"), "!field a: the data ends too early", DATA("\1")},
        {"'string'", "!not UTF-8", DATA("\2\xff")},
        {"'int'", "!more than 32 bits", DATA("\x80\x80\x80\x80\x10")},
        {"'long'", "!more than 64 bits", DATA("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02")},
        {"'int'", "!longer than", DATA("\2\2")},
        {LOGICAL("int", "time-millis"), "-1", DATA("\1")},
        {"'boolean'", "!neither 0 nor 1", DATA("\2")},
        {"['null']", "!union branch -1", DATA("\1")},
        {NULL, "{'m':{'n':[1,3]},'n':[2]}", DATA("\x0a\2\x10\1\x10\2\x0a\3\x12\1\3")},
        {NULL, "!field m: M has no field number 9", DATA("\x0a\2\x48\1")},
        {NULL, "!field m: the data has wire type 0", DATA("\x08\1")},
        {NULL, "!field n: the data ends too early", DATA("\x12\1\x80")},
        {NULL, "!Timestamp is out of range", DATA("\x1a\6\x10\xff\xff\xff\xff\7")},
        {NULL, "!field x: the type missing.X", DATA("\x22\0")},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++)
        check_decoding(&rows[i]);
}

static void test_encoding(void **state)
{
    static const struct row rows[] = {
        {RECORD("['bytes','string'],'default':'\\u00ff\\u0000'"), "{}", DATA("\0\4\xff\0")},
        {RECORD("'long','default':9007199254740993"), "{}", DATA("\x82\x80\x80\x80\x80\x80\x80\x20")},
        {RECORD("'R','default':{}"), "{}", DATA("!more than 100 levels")},
        {RECORD("['null','int']"), "{}", DATA("!field a: it is missing")},
        {RECORD("'int'"), "{'b\\u001b':1}", DATA("!field b\\x1b: R has no such field")},
        {RECORD("'int'"), "{'a':1,'a':2}", DATA("!field a: it is given twice")},
        {RECORD("{'type':'array','items':'int'}"), "{'a':[1,2147483648]}", DATA("!field a[1]: want a whole number")},
        {"['null','string']", "{'string':'a'}", DATA("\2\2a")},
        {"['long','int']", "1", DATA("!one of long, int")},
        {"'int'", "1.20e1", DATA("\x18")},
        {"'long'", "1e99999999999999999999", DATA("!a whole number")},
        {"'float'", "1e39", DATA("!fits a float")},
        {LOGICAL("string", "uuid"), "'order-1'", DATA("!a UUID")},
        {LOGICAL("int", "time-millis"), "-1", DATA("!within a day")},
        {LOGICAL("long", "time-micros"), "86400000000", DATA("!within a day")},
        {RECORD(MONEY ",'default':'00'"), "{}", DATA("!more than 4 digits")},
        {MONEY, "1.5", DATA("\0\x96")},
        {MONEY, "0.001", DATA("!2 after it")},
        {MONEY, "100", DATA("!2 digits before")},
        {FIXED(1, ""), "'YWI'", DATA("!want 1 bytes, not 2")},
        {LOGICAL("long", "timestamp-millis"), "'1970-01-01 01:30:00.001+01:30'", DATA("\2")},
        {LOGICAL("long", "timestamp-millis"), "'1970-01-01T00:00:00.0001Z'", DATA("!whole milliseconds")},
        {LOGICAL("long", "timestamp-millis"), "'1970-01-01T00:00:00'", DATA("!a time such as")},
        {LOGICAL("int", "date"), "'1900-02-29'", DATA("!a date such as")},
        {NULL, "{'n':['1'],'m':{'m':null}}", DATA("\x0a\0\x12\1\1")},
        {NULL, "{'m':{'y':1}}", DATA("!field m.y: M has no such field")},
        {NULL, "{'n':[null]}", DATA("!field n[0]: ")},
        {JSON, " { 'a b' :\n[1.0, '\x7f'] } ", DATA("{\"a b\":[1.0,\"\\u007f\"]}")},
        {JSON, "[1,]", DATA("!at byte 4")},
        {JSON, "01", DATA("!nothing after")},
        {JSON, "'\\ud800'", DATA("!a valid escape")},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++)
        check_encoding(&rows[i]);
}

static void test_notations(void **state)
{
    static const struct row unknown[] = {
        {RECORD("'bytes'"), "{'a':'test'}", DATA("!two ways")},
        {"['string','bytes']", "{'bytes':'test'}", DATA("!two ways")},
        {"{'type':'bytes','logicalType':'decimal','precision':4}", "'2'", DATA("!two ways")},
        {"['null',{'type':'map','values':{'type':'map','values':'int'}}]", "{'map':{}}", DATA("!two ways")},
        {"['null','bytes']", "{'bytes':'test'}", DATA("!give --avro-json standard")},
        {"['null','bytes']", "'YWI='", DATA("\2\4ab")},
        {"['null','string']", "{'string':'a'}", DATA("\2\2a")},
        {MONEY, "'10'", DATA("\3\xe8")},
    };
    static const struct row standard[] = {
        {"['null','bytes']", "{'bytes':'test'}", DATA("\2\x08test")},
        {"['null','bytes']", "null", DATA("\0")},
        {"['null','bytes']", "'test'", DATA("!name of a branch")},
        {"['null',{'type':'map','values':'int'}]", "{'map':{'a':1}}", DATA("\2\2\2a\2\0")},
        {"'bytes'", "'\\u0100'", DATA("!one character for each byte")},
        {MONEY, "'\\u0027\\u000f'", DATA("\x27\x0f")},
        {MONEY, "'\\u0027\\u0010'", DATA("!more than 4 digits")},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(unknown); i++)
        check_notation(&unknown[i], STELE_AVRO_JSON_UNKNOWN);
    for (size_t i = 0; i < STELE_ARRAY_LEN(standard); i++)
        check_notation(&standard[i], STELE_AVRO_JSON_STANDARD);
}

static void test_deep_nesting(void **state)
{
    char json[STELE_VALUE_DEPTH_MAX + 2] = "", data[3 * STELE_CONV_DEPTH_MAX];
    (void)state;
    memset(json, '[', sizeof(json) - 1);
    check_encoding(&(struct row){JSON, json, DATA("!more than 256 levels")});
    for (size_t at = 0; at < sizeof(data); at += 3) {
        const size_t left = sizeof(data) - at - 3;
        memcpy(data + at, ((uint8_t[]){0x0a, (uint8_t)(left | 0x80), (uint8_t)(left >> 7)}), 3);
    }
    check_decoding(&(struct row){NULL, "!more than 100 levels", data, sizeof(data)});
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_both_directions), cmocka_unit_test(test_decoding),
                                       cmocka_unit_test(test_encoding), cmocka_unit_test(test_notations),
                                       cmocka_unit_test(test_deep_nesting)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
