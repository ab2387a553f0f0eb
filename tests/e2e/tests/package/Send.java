import jakarta.mail.Message.RecipientType;
import jakarta.mail.Session;
import jakarta.mail.Transport;
import jakarta.mail.internet.MimeMessage;
import java.util.Properties;

/** Jakarta Mail with STARTTLS and its default port: user, password, recipient. */
final class Send {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.put("mail.smtp.host", "mail.clinic.example");
        settings.put("mail.smtp.ssl.trust", "mail.clinic.example");
        settings.put("mail.smtp.auth", "true");
        settings.put("mail.smtp.starttls.enable", "true");

        var message = new MimeMessage(Session.getInstance(settings));
        message.setFrom(arguments[0]);
        message.setRecipients(RecipientType.TO, arguments[2]);
        message.setText("Your order is ready.");
        Transport.send(message, arguments[0], arguments[1]);
    }
}
