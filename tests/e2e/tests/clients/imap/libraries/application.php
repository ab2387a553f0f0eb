<?php
// PHP's imap extension; mod.rs describes the arguments and the steps.

[, $port, , $user, $password] = $argv;
$server = "{localhost:$port/imap/ssl/novalidate-cert}";
$imap = imap_open("{$server}INBOX", $user, $password);
$imap or exit(implode("\n", imap_errors()));

// Debian's extension leaves the encoding of names to the application.
$folder = 'B&APw-cher';
imap_createmailbox($imap, $server . $folder);
$name = fn (string $path): string => strtr($path, [$server => '', $folder => 'Bücher']);
$names = array_map($name, imap_list($imap, $server, '*'));
sort($names);
echo 'folders: ', implode(' ', $names), "\n";

for ($number = 1; $number <= imap_num_msg($imap); $number++) {
    imap_headerinfo($imap, $number) or exit("no envelope of $number");
    imap_fetchstructure($imap, $number) or exit("no structure of $number");
    imap_savebody($imap, sprintf('fetched/%06d', $number), $number, '', FT_PEEK);
}

imap_append($imap, "{$server}INBOX", file_get_contents('invoice.eml'), '\Seen');
[$uid] = imap_search($imap, 'BODY "GEBÜHREN"', SE_UID, 'UTF-8');
$subtype = strtolower(imap_fetchstructure($imap, $uid, FT_UID)->parts[1]->subtype);
echo "$subtype: ", imap_fetchbody($imap, $uid, '2', FT_UID | FT_PEEK), "\n";

imap_mail_move($imap, (string) $uid, $folder, CP_UID);
imap_expunge($imap);

// The extension has no IDLE, so applications poll.
$count = imap_num_msg($imap);
touch('idling');
while (imap_check($imap)->Nmsgs === $count) {
    usleep(100_000);
}
echo 'new: ', imap_headerinfo($imap, $count + 1)->subject, "\n";

// What the extension could not parse is only in this list.
echo implode("\n", imap_errors() ?: []);
imap_close($imap);
