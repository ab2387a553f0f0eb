import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.google.inject.AbstractModule;
import com.google.inject.Provides;
import com.google.inject.Singleton;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.apache.james.MemoryJamesConfiguration;
import org.apache.james.MemoryJamesServerMain;
import org.apache.james.backends.cassandra.components.CassandraModule;
import org.apache.james.backends.cassandra.init.CassandraTableManager;
import org.apache.james.backends.cassandra.init.CassandraTypesProvider;
import org.apache.james.domainlist.api.DomainList;
import org.apache.james.rrt.api.RecipientRewriteTable;
import org.apache.james.rrt.api.RecipientRewriteTableConfiguration;
import org.apache.james.rrt.cassandra.CassandraRRTModule;
import org.apache.james.rrt.cassandra.CassandraRecipientRewriteTable;
import org.apache.james.user.api.UsersRepository;
import org.apache.james.user.cassandra.CassandraUsersDAO;
import org.apache.james.user.cassandra.CassandraUsersRepositoryModule;
import org.apache.james.user.lib.UsersRepositoryImpl;

/**
 * Runs Apache James, with users and mappings in Cassandra, and with domains and mail in memory.
 *
 * The arguments are its folder, which has conf/certificate.pem and conf/key.pem, and HOST:PORT of
 * Cassandra. Mail for other servers is dropped.
 */
public class James {
    static final String ADDRESS = "127.0.0.1";

    public static void main(String[] arguments) throws Exception {
        var folder = Path.of(arguments[0]).toAbsolutePath();
        configure(folder.resolve("conf"));

        var configuration = MemoryJamesConfiguration.builder().workingDirectory(folder.toFile());
        MemoryJamesServerMain.createServer(configuration.build())
            .overrideWith(new Tables(connect(arguments[1])))
            .start();
        System.out.println("James is ready");
    }

    static void configure(Path conf) throws Exception {
        Files.writeString(
            conf.resolve("webadmin.properties"), "enabled=true\nport=8000\nhost=" + ADDRESS);

        // cassmail has the standard ports.
        var smtp = handler("smtpserver.fastfail.ValidRcptHandler")
            + handler("smtpserver.CoreCmdHandlerLoader");
        var pop3 = handler("pop3server.core.CoreCmdHandlerLoader");
        write(conf, "smtpserver", listener("smtp", 1025, "startTLS", smtp));
        write(conf, "pop3server", listener("pop3", 1995, "socketTLS", pop3));

        write(conf, "dnsservice", """
            <autodiscover>false</autodiscover>
            <servers><server>%s</server></servers>""".formatted(ADDRESS));
        write(conf, "usersrepository", "<enableVirtualHosting>true</enableVirtualHosting>");
        write(conf, "mailetcontainer", """
            <processors>
              <processor state="root">
                <mailet match="All" class="ToProcessor"><processor>transport</processor></mailet>
              </processor>
              <processor state="transport">
                <mailet match="All" class="RemoveMimeHeader"><name>bcc</name></mailet>
                <mailet match="All" class="RecipientRewriteTable"/>
                <mailet match="RecipientIsLocal" class="LocalDelivery"/>
                <mailet match="All" class="Null"/>
              </processor>
              <processor state="error"><mailet match="All" class="Null"/></processor>
            </processors>""");
        write(conf, "logback", """
            <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
              <encoder><pattern>%level %logger{0}: %message%n</pattern></encoder>
            </appender>
            <root level="WARN"><appender-ref ref="out"/></root>""");
        System.setProperty("logback.configurationFile", conf.resolve("logback.xml").toString());
    }

    static void write(Path conf, String name, String xml) throws Exception {
        var document = "<configuration>" + xml + "</configuration>";
        Files.writeString(conf.resolve(name + ".xml"), document);
    }

    static String handler(String name) {
        return "<handler class='org.apache.james." + name + "'/>";
    }

    static String listener(String protocol, int port, String tls, String handlers) {
        return """
            <%1$sserver>
              <jmxName>port%3$d</jmxName>
              <bind>%2$s:%3$d</bind>
              <helloName autodetect="false">james.example</helloName>
              <tls %4$s="true">
                <certificates>file://conf/certificate.pem</certificates>
                <privateKey>file://conf/key.pem</privateKey>
              </tls>
              <handlerchain>%5$s</handlerchain>
            </%1$sserver>""".formatted(protocol, ADDRESS, port, tls, handlers);
    }

    /** Creates the keyspace apache_james, and lets James create its tables there. */
    static CqlSession connect(String contactPoint) {
        var driver = DriverConfigLoader.programmaticBuilder()
            .withStringList(DefaultDriverOption.CONTACT_POINTS, List.of(contactPoint))
            .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, Duration.ofMinutes(1))
            .withString(
                DefaultDriverOption.LOAD_BALANCING_POLICY_CLASS, "DcInferringLoadBalancingPolicy");
        var session = CqlSession.builder().withConfigLoader(driver.build()).build();

        session.execute("CREATE KEYSPACE apache_james"
            + " WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
        session.execute("USE apache_james");

        var tables = CassandraModule.aggregateModules(
            CassandraUsersRepositoryModule.MODULE, CassandraRRTModule.MODULE);
        new CassandraTableManager(tables, session)
            .initializeTables(new CassandraTypesProvider(session));
        return session;
    }

    /** Replaces the users and mappings in memory by James' classes for Cassandra. */
    public static class Tables extends AbstractModule {
        final CqlSession session;

        Tables(CqlSession session) {
            this.session = session;
        }

        @Provides
        CqlSession session() {
            return session;
        }

        @Provides
        @Singleton
        UsersRepository users(DomainList domains) {
            var users = new UsersRepositoryImpl<>(domains, new CassandraUsersDAO(session));
            users.setEnableVirtualHosting(true);
            return users;
        }

        @Provides
        @Singleton
        RecipientRewriteTable mappings(CassandraRecipientRewriteTable table) {
            table.setConfiguration(RecipientRewriteTableConfiguration.DEFAULT_ENABLED);
            return table;
        }
    }
}
