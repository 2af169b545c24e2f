package redact

import (
	"bytes"
	"net/netip"

	"github.com/go-json-experiment/json/jsontext"
)

// Remaining bits of an IP address, which identify a provider's region.
const (
	bits4 = 24
	bits6 = 48
	// A 6to4 address contains the IPv4 address of its user after 16 bits.
	bits6to4 = 16 + bits4
)

var prefix6to4 = netip.MustParsePrefix("2002::/16")

// Truncate sets the rest of an address to zero.
func Truncate(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	bits := bits4
	if a.Is6() {
		bits = bits6
	}
	if prefix6to4.Contains(a) {
		bits = bits6to4
	}
	p, err := a.Prefix(bits)
	if err != nil {
		return netip.Addr{}
	}
	return p.Addr()
}

// plainIPv4 returns the index of the last number of an IPv4 address in the usual form, or 0 for
// other texts.
func plainIPv4(text []byte) (last int) {
	if len(text) > len("255.255.255.255") {
		return 0
	}
	parts := 1
	value := 0
	digits := 0
	for i, c := range text {
		switch {
		case c-'0' <= 9 && (digits == 0 || value > 0): // no leading zero
			value = value*10 + int(c-'0')
			digits++
		case c == '.' && digits > 0 && value < 256:
			parts = parts + 1
			value = 0
			digits = 0
			last = i + 1
		default:
			return 0
		}
	}
	if parts != 4 || digits == 0 || value > 255 {
		return 0
	}
	return last
}

// AppendTruncatedJSON appends an array or object with truncated addresses in its texts. Numbers, which can
// be addresses, too, become [ip]. changed is false if nothing was replaced.
func AppendTruncatedJSON(dst, value []byte) (out []byte, changed bool) {
	var redacted bytes.Buffer
	decoder := jsontext.NewDecoder(bytes.NewReader(value))
	encoder := jsontext.NewEncoder(&redacted)
	for {
		token, err := decoder.ReadToken()
		if err != nil {
			break
		}
		container, length := decoder.StackIndex(decoder.StackDepth())
		isName := container == '{' && length%2 == 1
		switch kind := token.Kind(); {
		case kind == '"' && !isName:
			if text, shorter := AppendTruncated(nil, []byte(token.String())); shorter {
				token = jsontext.String(string(text))
				changed = true
			}
		case kind == '0':
			token = jsontext.String(hiddenAddress)
			changed = true
		}
		if encoder.WriteToken(token) != nil {
			break
		}
	}
	return append(dst, bytes.TrimRight(redacted.Bytes(), "\n")...), changed
}

// hiddenAddress replaces what can contain an address but is none.
const hiddenAddress = "[ip]"

// AppendTruncated appends text, an IP address or a comma-separated list, with truncated addresses.
// Other texts with digits become [ip]. changed is false if nothing was replaced.
func AppendTruncated(dst, text []byte) (out []byte, changed bool) {
	if last := plainIPv4(text); last > 0 {
		return append(append(dst, text[:last]...), '0'), string(text[last:]) != "0"
	}
	from := len(dst)
	for i, piece := range bytes.Split(text, []byte{','}) {
		if i > 0 {
			dst = append(dst, ',')
		}
		word := string(bytes.TrimSpace(piece))
		a, err := netip.ParseAddr(word)
		if err != nil {
			var port netip.AddrPort
			if port, err = netip.ParseAddrPort(word); err == nil {
				a = port.Addr()
			}
		}
		switch {
		case err == nil:
			dst = Truncate(a).AppendTo(dst)
		case bytes.ContainsAny(piece, "0123456789"):
			dst = append(dst, hiddenAddress...)
		default:
			dst = append(dst, piece...)
		}
	}
	return dst, !bytes.Equal(dst[from:], text)
}
