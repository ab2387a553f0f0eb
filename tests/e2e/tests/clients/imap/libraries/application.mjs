// ImapFlow; mod.rs describes the arguments and the steps.

import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { ImapFlow } from "imapflow";

const [port, tls, user, pass] = process.argv.slice(2);
const imap = new ImapFlow({
  host: "localhost",
  port: Number(port),
  secure: tls === "Implicit",
  tls: { ca: readFileSync("certificate.pem") },
  auth: { user, pass },
  logger: false,
});
await imap.connect();

await imap.mailboxCreate("Bücher");
const names = (await imap.list()).map((mailbox) => mailbox.path);
console.log("folders:", ...names.sort());

await imap.mailboxOpen("INBOX");
const query = { envelope: true, bodyStructure: true, source: true };
for await (const message of imap.fetch("1:*", query)) {
  writeFileSync(`fetched/${String(message.seq).padStart(6, "0")}`, message.source);
}

const byUid = { uid: true };
await imap.append("INBOX", readFileSync("invoice.eml"), ["\\Seen"]);
const [uid] = await imap.search({ body: "GEBÜHREN" }, byUid);
const { bodyStructure } = await imap.fetchOne(uid, { bodyStructure: true }, byUid);
const attachment = bodyStructure.childNodes[1];
const { content } = await imap.download(uid, attachment.part, byUid);
console.log(`${attachment.type.split("/")[1]}: ${await text(content)}`);

await imap.messageMove(uid, "Bücher", byUid);

writeFileSync("idling", "");
const idling = imap.idle();
await once(imap, "exists");
const { envelope } = await imap.fetchOne("*", { envelope: true });
await idling;
console.log("new:", envelope.subject);
await imap.logout();
