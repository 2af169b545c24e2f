package enrich

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
)

// unescape decodes a URL parameter, truncated to whole characters.
func unescape(value []byte) string {
	text, err := url.QueryUnescape(string(value))
	if err != nil {
		text = string(value)
	}
	return strings.ToValidUTF8(text[:min(len(text), maxFieldBytes)], "")
}

// hostOf returns the host of an absolute URL in lower case without www., or "".
func hostOf(address []byte) string {
	_, rest, ok := bytes.Cut(address, []byte("://"))
	if !ok {
		return ""
	}
	if i := bytes.IndexAny(rest, "/?#"); i >= 0 {
		rest = rest[:i]
	}
	if i := bytes.LastIndexByte(rest, '@'); i >= 0 {
		rest = rest[i+1:]
	}
	if i := bytes.LastIndexByte(rest, ':'); i >= 0 && bytes.IndexByte(rest[i:], ']') < 0 {
		rest = rest[:i]
	}
	if len(rest) > maxFieldBytes {
		return ""
	}
	return strings.TrimPrefix(strings.ToLower(string(rest)), "www.")
}

var (
	paidMedia = []string{
		"cpc", "ppc", "cpm", "cpv", "cpa", "paid", "paidsearch", "paidsocial", "paid-search",
		"paid-social", "paid_search", "paid_social", "display", "banner", "retargeting",
	}
	mailMedia  = []string{"email", "e-mail", "mail", "newsletter"}
	socialWord = []string{"social", "social-network", "social-media", "sm", "social network", "social media"}

	// Sites by their name before the public suffix, so that they match in all countries.
	searchSites = []string{
		"google", "bing", "duckduckgo", "yahoo", "yandex", "baidu", "ecosia", "qwant", "startpage",
		"naver", "seznam", "kagi",
	}
	socialSites = []string{
		"facebook", "instagram", "linkedin", "twitter", "reddit", "pinterest", "youtube", "tiktok",
		"mastodon", "bsky", "threads", "vk", "whatsapp", "telegram", "snapchat",
	}
	// Other services of companies that also have a search engine, by the first part of the host.
	otherServices = []string{
		"accounts", "login", "docs", "drive", "calendar", "meet", "groups", "sites", "play",
		"cloud", "console", "classroom", "support", "developers", "ads", "teams",
	}
	socialHosts = []string{"t.co", "x.com", "lnkd.in", "youtu.be", "l.facebook.com", "news.ycombinator.com"}
)

func hasSite(list []string, host string) bool {
	for part := range strings.SplitSeq(host, ".") {
		if slices.Contains(list, part) {
			return true
		}
	}
	return false
}

// channel returns the marketing channel, from the campaign or the referrer. Internal navigation has
// none.
func (c *arguments) channel(host, from string) string {
	medium := strings.ToLower(c.medium)
	switch {
	case c.paid, slices.Contains(paidMedia, medium):
		return "paid"
	case slices.Contains(mailMedia, medium):
		return "email"
	case slices.Contains(socialWord, medium):
		return "social"
	case medium == "affiliate" || medium == "affiliates":
		return "affiliate"
	case medium == "organic":
		return "search"
	case medium != "" || c.source != "" || c.name != "":
		return "campaign"
	case from == "":
		return "direct"
	case from == host || strings.HasSuffix(from, "."+host) || strings.HasSuffix(host, "."+from):
		return ""
	case slices.Contains(socialHosts, from) || hasSite(socialSites, from):
		return "social"
	case hasSite(searchSites, from):
		service, _, _ := strings.Cut(from, ".")
		switch {
		case service == "mail":
			return "email"
		case slices.Contains(otherServices, service):
			return "referral"
		}
		return "search"
	}
	return "referral"
}
