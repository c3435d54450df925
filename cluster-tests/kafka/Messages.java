// Compares every version in messages.schema with Kafka's message classes:  Messages SCHEMA KAFKA_ECHO
// The fields must have Kafka's names, order and tags. Kafka writes random messages, our codec decodes and encodes them,
// and Kafka must get the same bytes back, less the tagged fields that nobody knows.
import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import java.util.regex.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.protocol.types.*;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.RequestUtils;

public class Messages {
    static final int ROUNDS = 60, UNKNOWN_TAG = 300, FIRST_OWN_TAG = 10000;
    static final Pattern FIELD = Pattern.compile("(\\w+):(?:\\[\\])?(\\{|\\w+)");
    static final Pattern SUFFIX = Pattern.compile("(?:\\?[-+\\d]*)?(?:@(\\d+)(?:\\+|-(\\d+)))?(?:#(\\d+))?(?:=[-\\w]+)? *");

    /** Draws messages. Two with one seed draw the same values, whether or not they add unknown tags. */
    record Generator(Random random, boolean addsUnknownTags) {
        long number() {
            long[] edges = {0, 1, -1, Short.MIN_VALUE, Integer.MIN_VALUE, Integer.MAX_VALUE, Long.MAX_VALUE};
            return random.nextBoolean() ? edges[random.nextInt(edges.length)] : random.nextLong();
        }

        int length() {
            return random.nextInt(20) == 0 ? 120 + random.nextInt(20) : random.nextInt(9); // varints grow at 127
        }

        String text() {
            int[] letters = {'a', 'Z', '.', ' ', 0, 0xe9, 0x20ac, 0x1f600};
            StringBuilder text = new StringBuilder();
            for (int i = length(); i > 0; i--) text.appendCodePoint(letters[random.nextInt(letters.length)]);
            return text.toString();
        }

        ByteBuffer bytes() {
            byte[] bytes = new byte[length()];
            random.nextBytes(bytes);
            return ByteBuffer.wrap(bytes);
        }

        Object value(Type type) {
            if (type.isNullable() && random.nextInt(4) == 0) return null;
            if (type instanceof Schema schema) {
                Struct struct = new Struct(schema);
                for (BoundField field : schema.fields()) struct.set(field, value(field.def.type));
                return struct;
            }
            if (type instanceof TaggedFields tagged) {
                TreeMap<Integer, Object> values = new TreeMap<>();
                new TreeMap<>(tagged.fields()).forEach((tag, field) -> {
                    if (random.nextBoolean()) values.put(tag, value(field.type));
                });
                if (addsUnknownTags) values.put(UNKNOWN_TAG, new RawTaggedField(UNKNOWN_TAG, new byte[] {1, 2, 3}));
                return values;
            }
            if (type.isArray()) {
                Object[] items = new Object[random.nextInt(4)];
                for (int i = 0; i < items.length; i++) items[i] = value(type.arrayElementType().get());
                return items;
            }
            return switch (type.toString().replaceAll("COMPACT_|NULLABLE_", "")) {
                case "BOOLEAN" -> (Object) random.nextBoolean();
                case "INT8" -> (Object) (byte) number();
                case "INT16" -> (Object) (short) number();
                case "UINT16" -> (Object) (int) (number() & 0xffff);
                case "INT32" -> (Object) (int) number();
                case "INT64" -> (Object) number();
                case "FLOAT64" -> (Object) (number() / 8.0);
                case "UUID" -> new Uuid(number(), number());
                case "STRING" -> text();
                case "BYTES" -> bytes();
                case "RECORDS" -> MemoryRecords.readableRecords(bytes());
                default -> throw new IllegalArgumentException("type " + type);
            };
        }

        /** A frame without its length, as Kafka's generated classes write it. */
        byte[] frame(ApiMessageType api, short version, boolean isRequest) {
            Schema schema = (isRequest ? api.requestSchemas() : api.responseSchemas())[version];
            Object struct = value(schema);
            ByteBuffer drawn = ByteBuffer.allocate(schema.sizeOf(struct));
            schema.write(drawn, struct);
            ApiMessage body = isRequest ? api.newRequest() : api.newResponse();
            body.read(new ByteBufferAccessor(drawn.flip()), version);
            Message header = isRequest
                ? new RequestHeaderData().setRequestApiKey(api.apiKey()).setRequestApiVersion(version)
                    .setCorrelationId((int) number()).setClientId(text())
                : new ResponseHeaderData().setCorrelationId((int) number());
            short headerVersion = isRequest ? api.requestHeaderVersion(version) : api.responseHeaderVersion(version);
            return MessageUtil.byteBufferToArray(RequestUtils.serialize(header, headerVersion, body, version));
        }
    }

    /** The names of a struct's fields in wire order, as in "a b{c d } 0=e ". */
    static String names(Type type) {
        if (type.isArray()) return names(type.arrayElementType().get());
        StringBuilder names = new StringBuilder();
        if (type instanceof TaggedFields tagged)
            new TreeMap<>(tagged.fields()).forEach((tag, f) -> names.append(tag + "=" + f.name + names(f.type) + " "));
        if (!(type instanceof Schema schema)) return names.toString();
        for (BoundField field : schema.fields()) {
            Field f = field.def;
            names.append(f.type instanceof TaggedFields ? names(f.type) : f.name + names(f.type) + " ");
        }
        return "{" + names + "}";
    }

    /** The same from our schema. Consumes `text` up to the brace that ends the struct. */
    static String names(StringBuilder text, int version) {
        StringBuilder names = new StringBuilder();
        TreeMap<Integer, String> tagged = new TreeMap<>();
        while (text.charAt(0) != '}') {
            MatchResult field = take(text, FIELD);
            String name = field.group(1) + (field.group(2).equals("{") ? names(text, version) : "") + " ";
            MatchResult suffix = take(text, SUFFIX);
            if (suffix.group(1) != null && version < Integer.parseInt(suffix.group(1))) continue;
            if (suffix.group(2) != null && version > Integer.parseInt(suffix.group(2))) continue;
            if (suffix.group(3) == null) names.append(name);
            else if (Integer.parseInt(suffix.group(3)) < FIRST_OWN_TAG) tagged.put(Integer.valueOf(suffix.group(3)), name);
        }
        text.deleteCharAt(0);
        tagged.forEach((tag, name) -> names.append(tag + "=" + name));
        return "{" + names + "}";
    }

    static MatchResult take(StringBuilder text, Pattern pattern) {
        Matcher matcher = pattern.matcher(text.toString());
        if (!matcher.lookingAt()) throw new IllegalArgumentException("cannot parse " + text);
        text.delete(0, matcher.end());
        return matcher;
    }

    static DataOutputStream toEcho;
    static DataInputStream fromEcho;

    /** Null, or what is wrong. */
    static String check(ApiMessageType api, short version, boolean isRequest, String fields) throws IOException {
        String ours = names(new StringBuilder(fields + "}"), version);
        String kafkas = names((isRequest ? api.requestSchemas() : api.responseSchemas())[version]);
        if (!ours.equals(kafkas)) return "our fields are\n  " + ours + "\nand Kafka's are\n  " + kafkas;
        for (int round = 0; round < ROUNDS; round++) {
            long seed = new SplittableRandom(api.apiKey() * 100000L + version * 1000L + round).nextLong();
            byte[] sent = new Generator(new Random(seed), round % 3 == 0).frame(api, version, isRequest);
            byte[] expected = new Generator(new Random(seed), false).frame(api, version, isRequest);
            toEcho.writeByte(isRequest ? 'Q' : 'R');
            toEcho.writeShort(api.apiKey());
            toEcho.writeShort(version);
            toEcho.writeInt(sent.length);
            toEcho.write(sent);
            toEcho.flush();
            int length = fromEcho.readInt();
            if (length < 0) return "refused " + HexFormat.of().formatHex(sent);
            byte[] got = fromEcho.readNBytes(length);
            if (!Arrays.equals(got, expected))
                return "expected\n  " + HexFormat.of().formatHex(expected) + "\ngot\n  " + HexFormat.of().formatHex(got);
        }
        return null;
    }

    public static void main(String[] args) throws Exception {
        String schema = Files.readString(Path.of(args[0])).replaceAll("(?m)^#.*", "").replaceAll("\n +", " ");
        Process echo = new ProcessBuilder(args[1]).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        toEcho = new DataOutputStream(echo.getOutputStream());
        fromEcho = new DataInputStream(echo.getInputStream());
        Matcher entry = Pattern.compile("api (\\d+) \\w+ (\\d+)-(\\d+).*\nrequest (.*)\nresponse (.*)").matcher(schema);
        int apis = 0, versions = 0, failures = 0;
        for (; entry.find(); apis++) {
            ApiMessageType api = ApiMessageType.fromApiKey(Short.parseShort(entry.group(1)));
            for (short v = Short.parseShort(entry.group(2)); v <= Short.parseShort(entry.group(3)); v++, versions++) {
                for (boolean isRequest : new boolean[] {true, false}) {
                    String fault = check(api, v, isRequest, entry.group(isRequest ? 4 : 5));
                    if (fault == null) continue;
                    System.out.println(api.name + (isRequest ? " request" : " response") + " v" + v + ": " + fault);
                    failures++;
                }
            }
        }
        toEcho.close();
        System.out.println(apis + " APIs, " + versions + " versions, " + 2 * ROUNDS * versions + " messages, "
            + failures + " failures");
        boolean sawAll = apis == schema.lines().filter(line -> line.startsWith("api ")).count();
        System.exit(failures == 0 && sawAll && echo.waitFor() == 0 ? 0 : 1);
    }
}
