// Sends a script of requests to one broker and prints every field of the responses:  Responses HOST PORT SCRIPT
// requests.txt describes the script. Values that differ between any two clusters are printed as "set".
import com.fasterxml.jackson.core.JsonParser.Feature;
import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.protocol.types.*;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.*;

public class Responses {
    static final Set<String> MASKED = Set.of("port", "cluster_id", "topic_id", "member_id", "leader", "producer_id",
        "session_id", "log_append_time_ms", "transaction_start_time_ms", "last_timestamp");
    // Masked only for share groups: Kafka raises their epochs while it initializes the group's state.
    static final Set<String> EPOCHS = Set.of("member_epoch", "group_epoch", "assignment_epoch");
    static final Set<String> IGNORED = Set.of("error_message", "batch_index_error_message", "acknowledge_error_message",
        "throttle_time_ms");
    static final long START = System.currentTimeMillis() - 60000;
    static final Map<String, Object> latest = new HashMap<>();

    static MemoryRecords batch(JsonNode json) {
        MemoryRecordsBuilder builder = MemoryRecords.builder(ByteBuffer.allocate(1024), RecordBatch.MAGIC_VALUE_V2,
            Compression.of(json.path("codec").asText("none")).build(), TimestampType.CREATE_TIME, 0, -1,
            json.has("sequence") ? (Long) latest.get("producer_id") : -1, (short) json.path("epoch").asInt(-1),
            json.path("sequence").asInt(-1), json.has("transactional"), -1);
        for (int i = 0; i < json.path("count").asInt(1); i++)
            builder.append(START + json.path("time").asLong() + i, null, new byte[json.path("size").asInt(1)]);
        MemoryRecords records = builder.build();
        if (json.has("corrupt")) records.buffer().put(records.sizeInBytes() - 2, (byte) 7);
        return records;
    }

    static Object value(String name, Type type, JsonNode json) {
        if (json.asText().startsWith("$")) return latest.get(json.asText().substring(1));
        if (type instanceof TaggedFields) return new TreeMap<Integer, Object>();
        if (json.isMissingNode() && type.isNullable()) return null;
        if (type instanceof Schema schema) {
            json.fieldNames().forEachRemaining(field -> Objects.requireNonNull(schema.get(field), field));
            Struct struct = new Struct(schema);
            for (BoundField f : schema.fields()) struct.set(f, value(f.def.name, f.def.type, json.path(f.def.name)));
            return struct;
        }
        if (type.isArray()) {
            Object[] items = new Object[json.size()];
            for (int i = 0; i < items.length; i++) items[i] = value(name, type.arrayElementType().get(), json.get(i));
            return items;
        }
        long number = json.asLong(name.matches(".*(epoch|replica_id|producer_id)") ? -1
            : name.matches(".*(timeout_ms|max_bytes)") ? 30000 : 0);
        return switch (type.toString().replaceAll("COMPACT_|NULLABLE_", "")) {
            case "BOOLEAN" -> (Object) json.asBoolean();
            case "INT8" -> (Object) (byte) number;
            case "INT16" -> (Object) (short) number;
            case "INT32" -> (Object) (int) number;
            case "INT64" -> (Object) (name.equals("timestamp") && number >= 0 ? START + number : number);
            case "UUID" -> new Uuid(number, number);
            case "STRING" -> json.asText();
            case "BYTES" -> ByteBuffer.wrap(json.asText().getBytes());
            case "RECORDS" -> batch(json);
            default -> throw new IllegalArgumentException("type " + type);
        };
    }

    static void flatten(String path, String name, Object value, boolean isShare, List<String> out) {
        if (value instanceof Struct struct) {
            for (BoundField f : struct.schema().fields())
                if (!IGNORED.contains(f.def.name))
                    flatten(path + "." + f.def.name, f.def.name, struct.get(f), isShare, out);
        } else if (value instanceof Map<?, ?> tagged) {
            tagged.forEach((tag, item) -> flatten(path + tag, name, item, isShare, out));
        } else if (value instanceof Object[] items && items.length > 0) {
            for (int i = 0; i < items.length; i++) flatten(path + "[" + i + "]", name, items[i], isShare, out);
        } else if (value instanceof MemoryRecords records) {
            List<String> batches = new ArrayList<>();
            records.batches().forEach(b -> batches.add(b.baseOffset() + "-" + b.lastOffset() + " " + b.compressionType()));
            out.add(path + " " + batches);
        } else if (value instanceof ByteBuffer bytes) {
            out.add(path + " '" + new String(MessageUtil.byteBufferToArray(bytes)) + "'");
        } else if ((MASKED.contains(name) || isShare && EPOCHS.contains(name)) && value != null
                   && !value.toString().matches("|-1|A{22}") && !value.equals(0)) {
            latest.put(name, value);
            out.add(path + " set");
        } else if (name.equals("timestamp") && (Long) value > 0) {
            out.add(path + " " + ((Long) value - START));
        } else {
            if (EPOCHS.contains(name)) latest.put(name, value);
            out.add(path + " " + (value instanceof Object[] ? "[]" : value));
        }
    }

    static List<String> call(Socket socket, ApiMessageType api, short version, JsonNode json) throws IOException {
        Schema schema = api.requestSchemas()[version];
        Object body = value("", schema, json);
        ByteBuffer header = MessageUtil.toByteBufferAccessor(new RequestHeaderData().setRequestApiKey(api.apiKey())
            .setRequestApiVersion(version).setClientId("script"), api.requestHeaderVersion(version)).buffer();
        int size = header.remaining() + schema.sizeOf(body);
        ByteBuffer frame = ByteBuffer.allocate(4 + size).putInt(size).put(header);
        schema.write(frame, body);
        socket.getOutputStream().write(frame.array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        ByteBuffer response = ByteBuffer.wrap(in.readNBytes(in.readInt()));
        new ResponseHeaderData(new ByteBufferAccessor(response), api.responseHeaderVersion(version));
        List<String> fields = new ArrayList<>();
        flatten("", "", api.responseSchemas()[version].read(response), api.name().startsWith("SHARE_GROUP_"), fields);
        return fields;
    }

    public static void main(String[] args) throws Exception {
        ObjectMapper mapper = new ObjectMapper().enable(Feature.ALLOW_UNQUOTED_FIELD_NAMES, Feature.ALLOW_SINGLE_QUOTES);
        try (Socket socket = new Socket(args[0], Integer.parseInt(args[1]))) {
            socket.setSoTimeout(120000);
            for (String line : Files.readString(Path.of(args[2])).replaceAll("\n +", " ").split("\n")) {
                if (line.isEmpty() || line.startsWith("#")) continue;
                String[] words = line.split(" ", 4);
                long deadline = System.currentTimeMillis() + 120000;
                while (true) {
                    List<String> fields = call(socket, ApiMessageType.valueOf(words[1].toUpperCase()),
                        Short.parseShort(words[2]), mapper.readTree(words[3]));
                    if (!words[0].startsWith("await")) {
                        fields.forEach(field -> System.out.println(words[0] + " " + field));
                        break;
                    }
                    String wanted = words[0].replaceFirst("await:?", "").replace('=', ' ');
                    if (fields.stream().noneMatch(field -> field.matches(".*error_code -?[1-9].*"))
                        && fields.stream().anyMatch(field -> field.endsWith(wanted))) break;
                    if (System.currentTimeMillis() > deadline) throw new IOException(line + ": " + fields);
                    Thread.sleep(100);
                }
            }
        }
    }
}
