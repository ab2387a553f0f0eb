//! The German texts.

use std::borrow::Cow;

use cassmail_wire::{ConnectionRefusal, TlsOffer};

use super::Text;
use crate::command::CommandError;
use crate::maildrop::Totals;

pub(super) fn text(text: Text) -> Cow<'static, str> {
    match text {
        Text::Ready => "cassmail ist bereit",
        Text::ConnectionRefused(why) => match why {
            ConnectionRefusal::TooManyConnections => "zu viele Verbindungen",
            ConnectionRefusal::TooManyFromSource => "zu viele Verbindungen von dieser Adresse",
            ConnectionRefusal::Stopping => "der Server wird beendet",
        },
        Text::CommandError(error) => command_error(error),
        Text::TooManyErrors => "zu viele falsche Befehle, die Verbindung wird beendet",
        Text::NotHttp => "dieser Port spricht POP3, die Verbindung wird beendet",
        Text::CapabilitiesFollow => "es folgen die F\u{e4}higkeiten",
        Text::Goodbye => "Sitzung beendet",
        Text::SendPass => "PASS wird erwartet",
        Text::TlsNeeded(TlsOffer::Offered) => {
            "Anmeldung nur \u{fc}ber eine verschl\u{fc}sselte Verbindung (SSL/TLS), zuerst STLS \
             senden"
        }
        Text::TlsNeeded(TlsOffer::Absent) => {
            "Anmeldung nur \u{fc}ber eine verschl\u{fc}sselte Verbindung (SSL/TLS), bitte den Port \
             f\u{fc}r TLS verwenden"
        }
        Text::BeginTls => "TLS-Aushandlung jetzt beginnen",
        Text::TlsAbsent => "TLS ist nicht verf\u{fc}gbar",
        Text::TlsActive => "TLS ist bereits aktiv",
        Text::TlsBehindUtf8 => "STLS ist nach UTF8 nicht erlaubt",
        Text::Utf8Enabled => "UTF-8 ist eingeschaltet",
        Text::LanguagesFollow => "es folgen die Sprachen",
        Text::LanguageChosen => "die Antworten sind jetzt deutsch",
        Text::UnknownLanguage => "diese Sprache wird nicht unterst\u{fc}tzt",
        Text::MechanismsFollow => "es folgen die Verfahren",
        Text::UnknownMechanism => "unbekanntes Verfahren",
        Text::ExchangeCancelled => "Anmeldung abgebrochen",
        Text::MaildropHas(totals) => return format!("im Postfach: {}", counted(totals)).into(),
        Text::LoginFailed => "Anmeldung fehlgeschlagen",
        Text::LoginTooSoon => "Mindestabstand zwischen zwei Abrufen nicht eingehalten",
        Text::TooManyLogins => {
            "zu viele fehlgeschlagene Anmeldungen, bitte sp\u{e4}ter noch einmal versuchen"
        }
        Text::TooManySessions => {
            "zu viele offene Sitzungen, bitte sp\u{e4}ter noch einmal versuchen"
        }
        Text::TryLater => "vor\u{fc}bergehender Fehler, bitte sp\u{e4}ter noch einmal versuchen",
        Text::InUse => "das Postfach wird bereits von einer anderen Sitzung verwendet",
        Text::Listing(totals) => return counted(totals).into(),
        Text::UniqueIdsFollow => "es folgen die Kennungen",
        Text::Octets(octets) => return format!("{octets} Bytes").into(),
        Text::TopFollows => "es folgt der Anfang der Nachricht",
        Text::MessageMarked(number) => {
            return format!("Nachricht {number} ist zum L\u{f6}schen vorgemerkt").into();
        }
        Text::NoSuchMessage => "diese Nachricht gibt es nicht",
        Text::MarkedAlready => "die Nachricht ist bereits zum L\u{f6}schen vorgemerkt",
        Text::RemovedElsewhere => "die Nachricht gibt es nicht mehr",
        Text::Damaged => "die Nachricht ist besch\u{e4}digt",
        Text::Removed(1) => "1 Nachricht gel\u{f6}scht, Sitzung beendet",
        Text::Removed(count) => {
            return format!("{count} Nachrichten gel\u{f6}scht, Sitzung beendet").into();
        }
        Text::NotRemoved => "nicht alle vorgemerkten Nachrichten wurden gel\u{f6}scht",
    }
    .into()
}

fn command_error(error: CommandError) -> &'static str {
    match error {
        CommandError::TooLong => "die Zeile ist zu lang",
        CommandError::ControlCharacter => "Steuerzeichen sind nicht erlaubt",
        CommandError::UnknownVerb => "unbekannter Befehl",
        CommandError::ArgumentMissing => "ein Argument fehlt",
        CommandError::ArgumentTooMany => "zu viele Argumente",
        CommandError::NotANumber => "das Argument ist keine Zahl",
        CommandError::NotUtf8 => "das Argument ist kein UTF-8",
        CommandError::NotALanguage => "das Argument ist keine Sprache",
        CommandError::NotNow => "der Befehl ist in diesem Zustand nicht erlaubt",
        CommandError::UserMissing => "zuerst USER senden",
        CommandError::BadResponse => "die Antwort ist falsch aufgebaut",
    }
}

fn counted(totals: Totals) -> String {
    let plural = if totals.messages == 1 { "" } else { "en" };
    let Totals { messages, octets } = totals;
    format!("{messages} Nachricht{plural} ({octets} Bytes)")
}
