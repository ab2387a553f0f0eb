import java.util.List;
import org.apache.james.user.jpa.model.JPAUser;
import org.apache.james.user.lib.model.Algorithm;

/** Prints a table of users without a domain, with each kind of hash that James' classes create. */
final class Hashes {
    /** A password with letters inside and outside of Latin-1. logins.py has it, too. */
    static final String PASSWORD = "gr\u00fcn \u20ac \ud83d\ude8b 42";

    static final List<String> OF_ALL_BACK_ENDS = List.of(
        "PBKDF2", "PBKDF2-2000", "PBKDF2-10-128", "PBKDF2-SHA512", "PBKDF2-SHA512-2000-1024",
        "MD5", "SHA-1", "SHA-256", "SHA-512");
    static final List<String> NOT_OF_JPA = List.of("SHA", "sha1", "SHA-224", "SHA-384");

    static int userCount = 0;

    interface Hasher {
        String hash(String userName) throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        System.out.println("name,passwd,algorithm");
        for (var mode : List.of("plain", "salted", "legacy", "legacy_salted")) {
            for (var function : OF_ALL_BACK_ENDS) {
                var algorithm = function + "/" + mode;
                printUser(algorithm, name -> ofCassandra(name, algorithm));
                printUser(algorithm, name -> ofJpa(name, algorithm));
            }
            // Old rows have no mode, and James takes it from its configuration.
            for (var function : NOT_OF_JPA) {
                printUser(function, name -> ofCassandra(name, function + "/" + mode));
            }
        }
    }

    static void printUser(String algorithm, Hasher hasher) throws Exception {
        var name = "user" + ++userCount;
        System.out.printf("%s,\"%s\",%s%n", name, hasher.hash(name), algorithm);
    }

    static String ofCassandra(String name, String algorithm) {
        return Algorithm.of(algorithm).digest(PASSWORD, name);
    }

    static String ofJpa(String name, String algorithm) throws Exception {
        var column = JPAUser.class.getDeclaredField("password");
        column.setAccessible(true);
        return (String) column.get(new JPAUser(name, PASSWORD, algorithm));
    }
}
