// The admin calls by which consoles on the Java client find Kafka's release, and those that they then enable:
//   ConsoleCalls SERVERS
// It needs the topic "orders", and a cluster with an authorizer that allows everything.
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;

public class ConsoleCalls {
    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }

    static Config describe(Admin admin, ConfigResource resource) throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true).includeDocumentation(true);
        return admin.describeConfigs(List.of(resource), options).all().get().get(resource);
    }

    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", args[0]))) {
            var features = admin.describeFeatures().featureMetadata().get().finalizedFeatures();
            check(features.get("metadata.version").maxVersionLevel() == 25, "metadata.version: " + features);
            check(!features.containsKey("streams.version"), "streams groups are announced");
            var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
            check(cluster.authorizedOperations().get().contains(AclOperation.ALTER), "ACLs would be read-only");
            Config broker = describe(admin, new ConfigResource(ConfigResource.Type.BROKER, cluster.controller().get().idString()));
            check(broker.get("inter.broker.protocol.version").value().equals("4.0-IV3"), "inter.broker.protocol.version");
            check(admin.describeMetadataQuorum().quorumInfo().get().voters().size() == 3, "the quorum");

            var topic = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
            check(!describe(admin, topic).get("retention.ms").documentation().isEmpty(), "a config's documentation");
            var change = new AlterConfigOp(new ConfigEntry("retention.ms", "86400000"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
            var entity = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, "console"));
            var quota = new ClientQuotaAlteration.Op("producer_byte_rate", 1e6);
            admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, List.of(quota)))).all().get();
            var acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "orders", PatternType.LITERAL),
                new AccessControlEntry("User:console", "*", AclOperation.READ, AclPermissionType.ALLOW));
            admin.createAcls(List.of(acl)).all().get();
            // The node that responds may not have the change yet. The caller limits the time.
            while (!admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().containsKey(entity)
                || !admin.describeAcls(AclBindingFilter.ANY).values().get().contains(acl)) Thread.sleep(100);
            check(admin.deleteAcls(List.of(acl.toFilter())).all().get().contains(acl), "the ACL was not deleted");
        }
    }
}
