# Ruby's Net::IMAP; mod.rs describes the arguments and the steps.

require "net/imap"

port, tls, user, password = ARGV
trust = { ca_file: "certificate.pem" }
imap = Net::IMAP.new("localhost", port: port.to_i, ssl: tls == "Implicit" && trust)
imap.starttls(trust) if tls == "Upgrade"
imap.login(user, password)

folder = Net::IMAP.encode_utf7("Bücher")
imap.create(folder)
names = imap.list("", "*").map { |mailbox| Net::IMAP.decode_utf7(mailbox.name) }
puts "folders: #{names.sort.join(" ")}"

imap.select("INBOX")
imap.fetch(1..-1, %w[ENVELOPE BODYSTRUCTURE BODY.PEEK[]]).each do |message|
  File.binwrite(format("fetched/%06d", message.seqno), message.attr["BODY[]"])
end

imap.append("INBOX", File.binread("invoice.eml"), [:Seen])
uid = imap.uid_search(["BODY", "GEBÜHREN".b], "UTF-8").first
invoice = imap.uid_fetch(uid, %w[BODYSTRUCTURE BODY.PEEK[2]]).first.attr
puts "#{invoice["BODYSTRUCTURE"].parts[1].subtype.downcase}: #{invoice["BODY[2]"]}"

imap.uid_move(uid, folder)

File.write("idling", "")
imap.idle do |response|
  is_untagged = response.is_a?(Net::IMAP::UntaggedResponse)
  imap.idle_done if is_untagged && response.name == "EXISTS"
end
puts "new: #{imap.fetch(imap.search("ALL").max, "ENVELOPE").first.attr["ENVELOPE"].subject}"
imap.logout
