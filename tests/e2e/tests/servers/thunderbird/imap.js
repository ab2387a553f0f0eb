
// The steps for an account with IMAP. This file is appended to `work.cfg`. Each step returns a
// number: that of the messages in the inbox, unless it says otherwise.

// Starts an operation with a listener, and waits for its end.
function runUrl(start) {
  return new Promise((resolve, reject) => {
    start({
      QueryInterface: ChromeUtils.generateQI(["nsIUrlListener"]),
      OnStartRunningUrl() {},
      OnStopRunningUrl(_url, status) {
        ended(resolve, reject, status);
      },
    });
  });
}

// A click on the folder.
function openFolder(inbox) {
  const folder = inbox.QueryInterface(Ci.nsIMsgImapMailFolder);
  return runUrl(listener => folder.updateFolderWithListener(null, listener));
}

// "View Source": the bytes of a message, or null if it cannot be fetched.
function source(services, message) {
  const uri = message.folder.getUriForMsg(message);
  const reader = Cc["@mozilla.org/binaryinputstream;1"].createInstance(Ci.nsIBinaryInputStream);
  let bytes = "";
  return new Promise(resolve => {
    const listener = {
      QueryInterface: ChromeUtils.generateQI(["nsIStreamListener"]),
      onStartRequest() {},
      onDataAvailable(_request, stream, _offset, count) {
        reader.setInputStream(stream);
        bytes += reader.readBytes(count);
      },
      onStopRequest(_request, status) {
        resolve(status === 0 ? bytes : null);
      },
    };
    // After a broken connection, only the listener of the URL learns of the failure.
    const service = services.messageServiceFromURI(uri);
    runUrl(urlListener => service.streamMessage(uri, listener, null, urlListener, false, "")).catch(
      () => resolve(null)
    );
  });
}

// Writes each message to a file that is named after its UID. Returns the number of files.
async function readAll(services, inbox) {
  let count = 0;
  for (const message of [...inbox.messages]) {
    const bytes = await source(services, message);
    if (bytes) {
      write(`${task.answer}.${message.messageKey}`, bytes);
      count += 1;
    }
  }
  return count;
}

// "Search Messages" for "Body contains", with "Run search on server". Returns the number of hits.
function searchOnServer(inbox, text) {
  const session = Cc["@mozilla.org/messenger/searchSession;1"].createInstance(
    Ci.nsIMsgSearchSession
  );
  const term = session.createTerm();
  term.attrib = Ci.nsMsgSearchAttrib.Body;
  term.op = Ci.nsMsgSearchOp.Contains;
  term.value = Object.assign(term.value, { attrib: term.attrib, str: text });
  session.appendTerm(term);
  session.addScopeTerm(Ci.nsMsgSearchScope.onlineMail, inbox);

  let hits = 0;
  return new Promise((resolve, reject) => {
    session.registerListener({
      QueryInterface: ChromeUtils.generateQI(["nsIMsgSearchNotify"]),
      onNewSearch() {},
      onSearchHit() {
        hits += 1;
      },
      onSearchDone(status) {
        ended(() => resolve(hits), reject, status);
      },
    });
    session.search(null);
  });
}

// A file that is dragged into the folder.
function upload(inbox, path) {
  const { MailUtils } = ChromeUtils.importESModule("resource:///modules/MailUtils.sys.mjs");
  const file = Cc["@mozilla.org/file/local;1"].createInstance(Ci.nsIFile);
  file.initWithPath(path);
  return MailUtils.copyFileMessageAsync(file, inbox, null);
}

// "Compact": EXPUNGE on the server, and then the same in the local copy. Thunderbird leaves the
// second part for later while the folder has pending offline operations.
async function compact(inbox) {
  const LOCAL_PART_BLOCKED = "status 80550025";
  try {
    await runUrl(listener => inbox.compact(listener, null));
  } catch (error) {
    if (error.message != LOCAL_PART_BLOCKED) {
      throw error;
    }
  }
}

// Waits for a new message, without asking for it.
function newMail(services) {
  return new Promise(resolve => {
    services.mfn.addListener({ msgAdded: resolve }, services.mfn.msgAdded);
    write(task.answer + ".waiting", "");
  });
}

// The message with this subject; without a subject, the first one.
function withSubject(inbox, subject) {
  const message = [...inbox.messages].find(one => !subject || one.subject == subject);
  if (!message) {
    throw new Error("no such message: " + subject);
  }
  return message;
}

// Waits for the next event of this kind in any folder.
function folderEvent(services, kind, start) {
  return new Promise(resolve => {
    services.mfn.addListener({ [kind]: resolve }, services.mfn[kind]);
    start();
  });
}

// A message that is dragged into another folder.
function moveMessage(services, message, target) {
  return new Promise((resolve, reject) => {
    const listener = copyListener(resolve, reject);
    services.copy.copyMessages(message.folder, [message], target, true, listener, null, false);
  });
}

// "Save as Draft" or "Send", until Thunderbird has stored its copy.
function compose(services, server, subject, mode) {
  const account = services.accounts.findAccountForServer(server);
  const identity = account.defaultIdentity;
  const fields = Cc["@mozilla.org/messengercompose/composefields;1"].createInstance(
    Ci.nsIMsgCompFields
  );
  const to = task.address ?? "alice@example.org";
  Object.assign(fields, { from: identity.email, to, subject });

  const sender = Cc["@mozilla.org/messengercompose/send;1"].createInstance(Ci.nsIMsgSend);
  return new Promise((resolve, reject) => {
    const listener = {
      ...copyListener(resolve, reject),
      QueryInterface: ChromeUtils.generateQI(["nsIMsgSendListener", "nsIMsgCopyServiceListener"]),
      onStartSending() {},
      onSendProgress() {},
      onStatus() {},
      onGetDraftFolderURI() {},
      onStopSending() {},
    };
    sender
      .createAndSendMessage(
        null, identity, account.key, fields, false, false, mode, null,
        "text/plain", "Hello.\r\n", null, null, listener, "", "", Ci.nsIMsgCompType.New
      )
      .catch(reject);
  });
}

// The steps for other folders than the inbox. Returns whether there is such a step.
async function folderStep(services, inbox, verb, words) {
  const root = inbox.rootFolder;
  const folder = name => root.descendants.find(one => one.name == name);
  if (verb == "create") {
    await folderEvent(services, "folderAdded", () => root.createSubfolder(words[0], null));
  } else if (verb == "rename") {
    await runUrl(listener => services.imap.renameLeaf(folder(words[0]), words[1], listener, null));
  } else if (verb == "trash-folder") {
    const trash = root.getFolderWithFlags(Ci.nsMsgFolderFlags.Trash);
    await runUrl(listener => services.imap.moveFolder(folder(words[0]), trash, listener, null));
  } else if (verb == "delete-folder") {
    await runUrl(listener => services.imap.deleteFolder(folder(words[0]), listener, null));
  } else if (verb == "move") {
    await moveMessage(services, withSubject(inbox, words[0]), folder(words[1]));
  } else if (verb == "save-draft") {
    await compose(services, inbox.server, words[0], Ci.nsIMsgSend.nsMsgSaveAsDraft);
  } else if (verb == "send") {
    await compose(services, inbox.server, words[0], Ci.nsIMsgSend.nsMsgDeliverNow);
  } else {
    return false;
  }
  return true;
}

function isOffline(message) {
  return message.flags & Ci.nsMsgMessageFlags.Offline;
}

// Does something with each folder, and returns the messages of all.
async function inAllFolders(inbox, action) {
  const folders = inbox.rootFolder.descendants.filter(folder => !folder.noSelect);
  for (const folder of folders) {
    await action(folder);
  }
  return folders.flatMap(folder => [...folder.messages]);
}

function download(folder) {
  return runUrl(listener => folder.downloadAllForOffline(listener, null));
}

async function imapStep(services, inbox, step) {
  const [verb, ...words] = step.split(" ");
  const argument = words.join(" ");
  const [first] = inbox.messages;
  if (verb == "open") {
    await openFolder(inbox);
  } else if (verb == "try-download") {
    // "Download Now". Returns the number of messages that are there for offline use.
    await download(inbox).catch(() => {});
    return [...inbox.messages].filter(isOffline).length;
  } else if (verb == "open-all") {
    return (await inAllFolders(inbox, openFolder)).length;
  } else if (verb == "download-all") {
    return (await inAllFolders(inbox, download)).filter(isOffline).length;
  } else if (verb == "count-sent") {
    const sent = inbox.rootFolder.getFolderWithFlags(Ci.nsMsgFolderFlags.SentMail);
    await openFolder(sent);
    return [...sent.messages].length;
  } else if (verb == "read") {
    return readAll(services, inbox);
  } else if (verb == "search") {
    return searchOnServer(inbox, argument);
  } else if (verb == "count-starred") {
    return [...inbox.messages].filter(message => message.isFlagged).length;
  } else if (verb == "star") {
    const message = withSubject(inbox, argument);
    inbox.markMessagesRead([message], true);
    inbox.markMessagesFlagged([message], true);
  } else if (verb == "tag") {
    inbox.addKeywordsToMessages([first], argument);
  } else if (verb == "upload") {
    await upload(inbox, argument);
  } else if (verb == "delete") {
    await deleteMessage(inbox, withSubject(inbox, argument));
  } else if (verb == "compact") {
    await compact(inbox);
  } else if (verb == "list") {
    const describe = message => message.subject + (message.isFlagged ? " F" : "");
    write(task.answer + ".subjects", [...inbox.messages].map(describe).sort().join("\n"));
  } else if (verb == "wait") {
    await newMail(services);
  } else if (!(await folderStep(services, inbox, verb, words))) {
    throw new Error("no such step: " + step);
  }
  return [...inbox.messages].length;
}

async function workByImap(services, server) {
  server.password = task.password;

  // Otherwise the first step would list the folders, and take the end of that for its own.
  const root = server.rootFolder;
  await runUrl(listener => services.imap.discoverAllFolders(root, listener, null));

  const inbox = root.subFolders.find(folder =>
    folder.getFlag(Ci.nsMsgFolderFlags.Inbox)
  );
  const counts = [];
  for (const step of task.steps) {
    counts.push(await imapStep(services, inbox, step));
  }
  return "well " + counts.join(" ");
}
