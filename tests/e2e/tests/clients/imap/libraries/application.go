// go-imap; mod.rs describes the arguments and the steps.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"github.com/emersion/go-imap/v2"
	"github.com/emersion/go-imap/v2/imapclient"
)

const folder = "Bücher"

func main() {
	counts := make(chan uint32, 10)
	client := connect("localhost:"+os.Args[1], os.Args[2], counts)
	check(client.Login(os.Args[3], os.Args[4]).Wait())

	check(client.Create(folder, nil).Wait())
	var names []string
	for _, mailbox := range must(client.List("", "*", nil).Collect()) {
		names = append(names, mailbox.Mailbox)
	}
	slices.Sort(names)
	fmt.Println("folders:", strings.Join(names, " "))

	must(client.Select("INBOX", nil).Wait())
	for _, message := range fetch(client, imap.SeqSet{{Start: 1}}) {
		file := fmt.Sprintf("fetched/%06d", message.SeqNum)
		check(os.WriteFile(file, message.BodySection[0].Bytes, 0o600))
	}

	upload(client, must(os.ReadFile("invoice.eml")))
	criteria := &imap.SearchCriteria{Body: []string{"GEBÜHREN"}}
	uids := must(client.UIDSearch(criteria, nil).Wait()).All
	invoice := fetch(client, uids, 2)[0]
	attachment := invoice.BodyStructure.(*imap.BodyStructureMultiPart).Children[1]
	_, subtype, _ := strings.Cut(attachment.MediaType(), "/")
	fmt.Printf("%s: %s\n", subtype, invoice.BodySection[0].Bytes)

	must(client.Move(uids, folder).Wait())

	// The upload has been announced, too.
	<-counts
	check(os.WriteFile("idling", nil, 0o600))
	idling := must(client.Idle())
	count := <-counts
	check(idling.Close())
	check(idling.Wait())
	fmt.Println("new:", fetch(client, imap.SeqSetNum(count))[0].Envelope.Subject)
	check(client.Logout().Wait())
}

// connect returns a client that sends each announced number of messages to counts.
func connect(address, kindOfTLS string, counts chan<- uint32) *imapclient.Client {
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(must(os.ReadFile("certificate.pem")))
	options := &imapclient.Options{
		TLSConfig: &tls.Config{RootCAs: authorities},
		UnilateralDataHandler: &imapclient.UnilateralDataHandler{
			Mailbox: func(data *imapclient.UnilateralDataMailbox) {
				if data.NumMessages != nil {
					counts <- *data.NumMessages
				}
			},
		},
	}

	if kindOfTLS == "Implicit" {
		return must(imapclient.DialTLS(address, options))
	}
	return must(imapclient.DialStartTLS(address, options))
}

// fetch returns the envelopes and structures of messages, and the text of one part or of all.
func fetch(
	client *imapclient.Client, set imap.NumSet, part ...int,
) []*imapclient.FetchMessageBuffer {
	options := &imap.FetchOptions{
		Envelope:      true,
		BodyStructure: &imap.FetchItemBodyStructure{Extended: true},
		BodySection:   []*imap.FetchItemBodySection{{Part: part, Peek: true}},
	}
	return must(client.Fetch(set, options).Collect())
}

func upload(client *imapclient.Client, message []byte) {
	options := &imap.AppendOptions{Flags: []imap.Flag{imap.FlagSeen}}
	command := client.Append("INBOX", int64(len(message)), options)
	must(command.Write(message))
	check(command.Close())
	must(command.Wait())
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
