package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"
)

// MailServer sends mail by SMTP. The zero value sends none.
type MailServer struct {
	host     string
	port     int
	user     string
	password string
	tls      bool // from the first byte on; otherwise STARTTLS, if the server has it
	from     string
}

// Configured reports whether there is a server to send mail with.
func (s MailServer) Configured() bool { return s.host != "" }

// ParseMailServer reads an address such as smtps://user:password@smtp.example.com or smtp://localhost:25.
func ParseMailServer(address, from string) (MailServer, error) {
	if address == "" {
		return MailServer{}, nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "smtp" && u.Scheme != "smtps" || u.Hostname() == "" {
		return MailServer{}, errors.New("write the mail server as smtps://USER:PASSWORD@HOST or smtp://HOST:PORT")
	}
	s := MailServer{host: u.Hostname(), user: u.User.Username(), tls: u.Scheme == "smtps", port: 587, from: from}
	s.password, _ = u.User.Password()
	if s.tls {
		s.port = 465
	}
	if text := u.Port(); text != "" {
		if s.port, err = strconv.Atoi(text); err != nil {
			return MailServer{}, fmt.Errorf("mail server: %q is not a port", text)
		}
	}
	if s.from == "" && strings.Contains(s.user, "@") {
		s.from = s.user
	}
	if s.from == "" {
		return MailServer{}, errors.New("name the sender of the mails, such as --mail-from spoor@example.com")
	}
	if err := mail.NewMsg().From(s.from); err != nil {
		return MailServer{}, fmt.Errorf("mail server: %q is not an address to send from", s.from)
	}
	return s, nil
}

// ErrNoMailServer is why a message cannot go to mail addresses.
var ErrNoMailServer = errors.New("no mail server is configured; start the server with --smtp")

func (s MailServer) send(ctx context.Context, to []string, m Message) error {
	if s.host == "" {
		return ErrNoMailServer
	}
	message := mail.NewMsg()
	if err := message.From(s.from); err != nil {
		return err
	}
	if err := message.To(to...); err != nil {
		return err
	}
	message.Subject(m.Title)
	message.SetDateWithValue(m.At)
	message.SetMessageIDWithValue(m.ID + "@spoor")
	message.SetGenHeader("Auto-Submitted", "auto-generated") // no replies of people who are away
	text := m.Text
	if m.Link != "" {
		text += "\n\n" + m.Link
	}
	message.SetBodyString(mail.TypeTextPlain, text+"\n")
	if m.HTML != "" {
		message.AddAlternativeString(mail.TypeTextHTML, m.HTML)
	}
	for _, picture := range m.Pictures {
		err := message.EmbedReader(picture.Name, bytes.NewReader(picture.PNG), mail.WithFileContentID("<"+picture.Name+">"),
			mail.WithFileContentType("image/png"))
		if err != nil {
			return fmt.Errorf("add a picture to the mail: %w", err)
		}
	}
	if m.Unsubscribe != "" {
		if err := message.SetListUnsubscribeOneClick(m.Unsubscribe); err != nil { // it is not https
			message.SetListUnsubscribe(m.Unsubscribe)
		}
	}

	options := []mail.Option{mail.WithPort(s.port), mail.WithTLSPolicy(mail.TLSOpportunistic)}
	if s.user != "" { // no password without encryption
		options = append(options, mail.WithTLSPolicy(mail.TLSMandatory), mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover),
			mail.WithUsername(s.user), mail.WithPassword(s.password))
	}
	if s.tls {
		options = append(options, mail.WithSSL())
	}
	client, err := mail.NewClient(s.host, options...)
	if err != nil {
		return fmt.Errorf("mail server %s: %w", s.host, err)
	}
	err = client.DialAndSendWithContext(ctx, message)
	if err != nil && !message.IsDelivered() { // otherwise only the end of the connection failed
		return fmt.Errorf("mail server %s: %w", s.host, err)
	}
	return nil
}

// IsFinal reports whether a mail server has refused a recipient for good, so that it is of no use to try again.
func IsFinal(err error) bool {
	var refused *mail.SendError
	return errors.As(err, &refused) && refused.Reason == mail.ErrSMTPRcptTo && !refused.IsTemp()
}
