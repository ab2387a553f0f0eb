import jakarta.mail.FetchProfile;
import jakarta.mail.Flags;
import jakarta.mail.Folder;
import jakarta.mail.Message;
import jakarta.mail.Multipart;
import jakarta.mail.Session;
import jakarta.mail.internet.ContentType;
import jakarta.mail.internet.MimeMessage;
import jakarta.mail.search.BodyTerm;
import java.io.FileInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Properties;
import org.eclipse.angus.mail.imap.IMAPFolder;

/** Jakarta Mail; mod.rs describes the arguments and the steps. */
final class Application {
    public static void main(String[] arguments) throws Exception {
        var protocol = arguments[1].equals("Implicit") ? "imaps" : "imap";
        var settings = new Properties();
        settings.put("mail." + protocol + ".ssl.trust", "localhost");
        settings.put("mail.imap.starttls.enable", true);
        // Otherwise it drops each envelope with an address that it finds invalid.
        settings.put("mail.mime.address.strict", "false");
        var session = Session.getInstance(settings);
        var store = session.getStore(protocol);
        store.connect("localhost", Integer.parseInt(arguments[0]), arguments[2], arguments[3]);

        var folder = store.getFolder("B\u00fccher");
        folder.create(Folder.HOLDS_MESSAGES);
        var names = Arrays.stream(store.getDefaultFolder().list("*")).map(Folder::getFullName);
        System.out.println("folders: " + String.join(" ", names.sorted().toList()));

        var inbox = (IMAPFolder) store.getFolder("INBOX");
        inbox.open(Folder.READ_WRITE);
        fetchAll(inbox);

        var upload = new MimeMessage(session, new FileInputStream("invoice.eml"));
        upload.setFlag(Flags.Flag.SEEN, true);
        inbox.addMessages(new Message[] {upload});
        var found = inbox.search(new BodyTerm("GEB\u00dcHREN"));
        var attachment = ((Multipart) found[0].getContent()).getBodyPart(1);
        var subtype = new ContentType(attachment.getContentType()).getSubType().toLowerCase();
        System.out.println(subtype + ": " + new String(attachment.getInputStream().readAllBytes()));

        inbox.moveMessages(found, folder);

        var count = inbox.getMessageCount();
        Files.createFile(Path.of("idling"));
        while (inbox.getMessageCount() == count) {
            inbox.idle(true);
        }
        System.out.println("new: " + inbox.getMessage(count + 1).getSubject());
        store.close();
    }

    private static void fetchAll(IMAPFolder inbox) throws Exception {
        var profile = new FetchProfile();
        profile.add(FetchProfile.Item.ENVELOPE);
        profile.add(FetchProfile.Item.CONTENT_INFO);
        inbox.fetch(inbox.getMessages(), profile);

        for (var message : inbox.getMessages()) {
            // Each of these fails if the library could not parse the response.
            message.getSubject();
            message.getContentType();
            var path = Path.of("fetched", "%06d".formatted(message.getMessageNumber()));
            try (var file = Files.newOutputStream(path)) {
                message.writeTo(file);
            }
        }
    }
}
