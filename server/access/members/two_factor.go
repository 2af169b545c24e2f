package members

import (
	"crypto/subtle"
	"encoding/base32"
	"encoding/base64"
	"fmt"
	"image/png"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pquerna/otp/totp"

	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// twoFactor has the second factor of an account: codes of an authenticator app (RFC 6238), or passkeys.
type twoFactor struct {
	// Passkeys: there is no app, so a passkey or a recovery code is needed.
	Passkeys bool `json:"passkeys,omitzero"`

	Secret string `json:"secret,omitzero"` // in Base32
	// Pending is a secret that the member has not confirmed with a code yet.
	Pending string `json:"pending,omitzero"`
	Used    int64  `json:"used,omitzero"` // the last code's period of 30 seconds, so that it works only once
	// Recovery has the SHA-256 of codes that replace a lost device, each once.
	Recovery []string `json:"recovery,omitempty"`
}

const (
	codePeriod    = 30 // seconds
	recoveryCodes = 8
	qrPixels      = 220
)

func (f *twoFactor) isOn() bool { return f.Secret != "" || f.Passkeys }

// take checks a code, and makes it unusable. The caller stores the member.
func (f *twoFactor) take(code string, now time.Time) bool {
	code = strings.ToLower(strings.NewReplacer(" ", "", "-", "").Replace(code))
	if step := stepOf(f.Secret, code, now); f.Secret != "" && step > f.Used {
		f.Used = step
		return true
	}
	hash := auth.Hash(code)
	if i := slices.Index(f.Recovery, hash); i >= 0 {
		f.Recovery = slices.Delete(f.Recovery, i, i+1)
		return true
	}
	return false
}

// check is take with an error that says what is missing.
func (f *twoFactor) check(code string, now time.Time) error {
	switch {
	case code == "" && f.Secret == "":
		return api.Fail(http.StatusUnauthorized, "passkey_needed", "use your passkey, or enter a recovery code")
	case code == "":
		return api.Fail(http.StatusUnauthorized, "code_needed", "enter the code of your authenticator app, or a recovery code")
	case !f.take(code, now):
		return errWrongCode()
	}
	return nil
}

// stepOf returns the period that a code belongs to, or 0. Clocks may differ by a period.
func stepOf(secret, code string, now time.Time) int64 {
	for _, offset := range []int64{0, -1, 1} {
		step := now.Unix()/codePeriod + offset
		want, err := totp.GenerateCode(secret, time.Unix(step*codePeriod, 0))
		if err == nil && subtle.ConstantTimeCompare([]byte(want), []byte(code)) == 1 {
			return step
		}
	}
	return 0
}

// StartTwoFactor returns a new secret for the caller's authenticator app. Nothing changes until a code confirms it.
func (s *Members) StartTwoFactor(c *api.Request, m *Member) (any, error) {
	if m.TwoFactor.isOn() {
		return nil, api.Fail(http.StatusConflict, "two_factor_on", "two-factor authentication is already on; turn it off first")
	}
	key, err := totp.Generate(totp.GenerateOpts{Issuer: "Spoor", AccountName: m.Email, Rand: s.opts.Random})
	if err != nil {
		return nil, fmt.Errorf("create a secret: %w", err)
	}
	image, err := key.Image(qrPixels, qrPixels)
	if err != nil {
		return nil, fmt.Errorf("draw the QR code: %w", err)
	}
	var picture strings.Builder
	picture.WriteString("data:image/png;base64,")
	encoder := base64.NewEncoder(base64.StdEncoding, &picture)
	if err := png.Encode(encoder, image); err != nil {
		return nil, fmt.Errorf("encode the QR code: %w", err)
	}
	_ = encoder.Close() // a strings.Builder does not fail
	m.TwoFactor.Pending = key.Secret()
	return map[string]string{"secret": key.Secret(), "url": key.URL(), "picture": picture.String()}, nil
}

// ConfirmTwoFactor turns on two-factor authentication with a code of the app, or with the caller's passkeys, and returns the
// recovery codes.
func (s *Members) ConfirmTwoFactor(c *api.Request, m *Member) (any, error) {
	var request struct {
		Code     string `json:"code"`
		Passkeys bool   `json:"passkeys"`
	}
	if err := read(c, &request, `{"code":"123456"} or {"passkeys":true}`); err != nil {
		return nil, err
	}
	next := twoFactor{Secret: m.TwoFactor.Pending}
	switch {
	case request.Passkeys && m.TwoFactor.isOn():
		return nil, api.Fail(http.StatusConflict, "two_factor_on", "two-factor authentication is already on; turn it off first")
	case request.Passkeys && len(m.Passkeys) == 0:
		return nil, api.Fail(http.StatusConflict, "no_passkey", "you have no passkey; add one first")
	case request.Passkeys:
		next = twoFactor{Passkeys: true}
	case next.Secret == "" || !next.take(request.Code, c.Now):
		return nil, errWrongCode()
	}
	codes := make([]string, recoveryCodes)
	for i := range codes {
		code := strings.ToLower(base32.StdEncoding.EncodeToString(auth.RandomBytes(s.opts.Random, 10)))
		next.Recovery = append(next.Recovery, auth.Hash(code))
		codes[i] = code[:4] + "-" + code[4:8] + "-" + code[8:12] + "-" + code[12:]
	}
	m.TwoFactor = next
	return map[string][]string{"recovery_codes": codes}, nil
}

// StopTwoFactor turns off the caller's two-factor authentication. It needs the password.
func (s *Members) StopTwoFactor(c *api.Request, m *Member) (any, error) {
	var request struct {
		Password string `json:"password"`
	}
	if err := read(c, &request, `{"password":"..."}`); err != nil {
		return nil, err
	}
	if err := s.confirm(c, m, request.Password); err != nil {
		return nil, err
	}
	m.TwoFactor = twoFactor{}
	return map[string]bool{"two_factor": false}, nil
}

func errWrongCode() error {
	return api.Fail(http.StatusUnauthorized, "wrong_code", "this code is not valid; check that the clock of your device is right, and enter the newest code")
}
