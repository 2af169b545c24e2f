package reports

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// language has the texts of reports. Those with verbs belong to fmt.
type language struct {
	code               string
	thousands, decimal string
	percent            string // "12%"
	months, weekdays   [12]string
	date, dateOfYear   string // month, day; date, year
	weekday            string // weekday, date

	// Comparisons: the change, and the earlier period by Schedule.Every; "" for other periods.
	higher, lower, same string
	before              map[string]string

	events, users, sessions, value, previous, change, conversion, conversions, median, meanDuration, bounceRate string
	total, other, notSet, notSetTouch, new, returning, resurrecting, dormant, periods, variant, lift, channel   string
	cohort, times, averageOf, everyEvent                                                                        string
	converted, open, moreRows, moreCharts                                                                       string

	noEvents, failed, isPrivate, onlyThere          string
	openDashboard, zone, because, unsubscribe, test string

	askTitle, ask, doneTitle, done, undo, back, invalidLink string
}

var languages = map[string]*language{
	"en": {
		code: "en", thousands: ",", decimal: ".", percent: "%s%%",
		months:   [12]string{"Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"},
		weekdays: [12]string{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"},
		date:     "%[1]s %[2]d", dateOfYear: "%[1]s, %[2]d", weekday: "%s, %s",
		higher: "%[1]s more than %[2]s", lower: "%[1]s less than %[2]s", same: "The same as %s",
		before: map[string]string{"day": "the day before", "week": "the week before", "month": "the month before", "": "the period before"},
		events: "Events", users: "Users", sessions: "Sessions", value: "Value", previous: "Before", change: "Change",
		conversion: "Conversion", conversions: "Conversions", median: "Median", meanDuration: "Mean duration", bounceRate: "Bounce rate",
		total: "Total", other: "Other", notSet: "(not set)", notSetTouch: "(no touch)", new: "New", returning: "Returning",
		resurrecting: "Resurrecting", dormant: "Dormant", periods: "Periods", variant: "Variant", lift: "Lift", channel: "Channel",
		cohort: "Start", times: "Times", averageOf: "Average", everyEvent: "All events",
		converted: "of %s users converted", open: "%s can still convert.", moreRows: "and %s more", moreCharts: "%s more charts are on the dashboard.",
		noEvents: "No events in this period.", failed: "This chart could not be computed.",
		isPrivate: "This list shows people, so it is only on the dashboard.", onlyThere: "This result is only on the dashboard.",
		openDashboard: "Open the dashboard", zone: "Times are in %s.", because: "You get this mail because somebody added you to the report “%s”.",
		unsubscribe: "Unsubscribe", test: "Test: %s",
		askTitle: "Unsubscribe", ask: "Stop sending the report “%[1]s” to %[2]s?", doneTitle: "Unsubscribed",
		done: "%[2]s does not get the report “%[1]s” any more.", undo: "Subscribe again", back: "%[2]s gets the report “%[1]s” again.",
		invalidLink: "This link does not work any more. The report may have been deleted.",
	},
	"de": {
		code: "de", thousands: ".", decimal: ",", percent: "%s %%",
		months:   [12]string{"Jan.", "Feb.", "März", "Apr.", "Mai", "Juni", "Juli", "Aug.", "Sep.", "Okt.", "Nov.", "Dez."},
		weekdays: [12]string{"So", "Mo", "Di", "Mi", "Do", "Fr", "Sa"},
		date:     "%[2]d. %[1]s", dateOfYear: "%[1]s %[2]d", weekday: "%s, %s",
		higher: "%[1]s mehr als %[2]s", lower: "%[1]s weniger als %[2]s", same: "So viel wie %s",
		before: map[string]string{"day": "am Tag davor", "week": "in der Woche davor", "month": "im Monat davor", "": "im Zeitraum davor"},
		events: "Events", users: "Nutzer", sessions: "Sitzungen", value: "Wert", previous: "Davor", change: "Änderung",
		conversion: "Conversion", conversions: "Conversions", median: "Median", meanDuration: "Mittlere Dauer", bounceRate: "Absprungrate",
		total: "Gesamt", other: "Andere", notSet: "(nicht gesetzt)", notSetTouch: "(kein Kontakt)", new: "Neu", returning: "Wiederkehrend",
		resurrecting: "Zurückgekehrt", dormant: "Inaktiv", periods: "Zeiträume", variant: "Variante", lift: "Effekt", channel: "Kanal",
		cohort: "Beginn", times: "Anzahl", averageOf: "Durchschnitt", everyEvent: "Alle Events",
		converted: "von %s Nutzern konvertiert", open: "%s können noch konvertieren.", moreRows: "und %s weitere", moreCharts: "%s weitere Diagramme sind im Dashboard.",
		noEvents: "Keine Events in diesem Zeitraum.", failed: "Dieses Diagramm konnte nicht berechnet werden.",
		isPrivate: "Diese Liste zeigt Personen und ist deshalb nur im Dashboard.", onlyThere: "Dieses Ergebnis ist nur im Dashboard.",
		openDashboard: "Dashboard öffnen", zone: "Zeitzone: %s.", because: "Sie bekommen diese Mail, weil Sie jemand in den Bericht „%s“ eingetragen hat.",
		unsubscribe: "Abbestellen", test: "Test: %s",
		askTitle: "Abbestellen", ask: "Den Bericht „%[1]s“ nicht mehr an %[2]s senden?", doneTitle: "Abbestellt",
		done: "%[2]s bekommt den Bericht „%[1]s“ nicht mehr.", undo: "Wieder abonnieren", back: "%[2]s bekommt den Bericht „%[1]s“ wieder.",
		invalidLink: "Dieser Link funktioniert nicht mehr. Vielleicht wurde der Bericht gelöscht.",
	},
	"es": {
		code: "es", thousands: ".", decimal: ",", percent: "%s %%",
		months:   [12]string{"ene", "feb", "mar", "abr", "may", "jun", "jul", "ago", "sept", "oct", "nov", "dic"},
		weekdays: [12]string{"dom", "lun", "mar", "mié", "jue", "vie", "sáb"},
		date:     "%[2]d %[1]s", dateOfYear: "%[1]s %[2]d", weekday: "%s, %s",
		higher: "%[1]s más que %[2]s", lower: "%[1]s menos que %[2]s", same: "Igual que %s",
		before: map[string]string{"day": "el día anterior", "week": "la semana anterior", "month": "el mes anterior", "": "el periodo anterior"},
		events: "Eventos", users: "Usuarios", sessions: "Sesiones", value: "Valor", previous: "Antes", change: "Cambio",
		conversion: "Conversión", conversions: "Conversiones", median: "Mediana", meanDuration: "Duración media", bounceRate: "Tasa de rebote",
		total: "Total", other: "Otros", notSet: "(sin valor)", notSetTouch: "(sin contacto)", new: "Nuevos", returning: "Recurrentes",
		resurrecting: "Recuperados", dormant: "Inactivos", periods: "Periodos", variant: "Variante", lift: "Efecto", channel: "Canal",
		cohort: "Inicio", times: "Veces", averageOf: "Media", everyEvent: "Todos los eventos",
		converted: "de %s usuarios convirtieron", open: "%s aún pueden convertir.", moreRows: "y %s más", moreCharts: "Hay %s gráficos más en el panel.",
		noEvents: "No hay eventos en este periodo.", failed: "No se pudo calcular este gráfico.",
		isPrivate: "Esta lista muestra personas, así que solo está en el panel.", onlyThere: "Este resultado solo está en el panel.",
		openDashboard: "Abrir el panel", zone: "Zona horaria: %s.", because: "Recibes este correo porque alguien te añadió al informe «%s».",
		unsubscribe: "Cancelar la suscripción", test: "Prueba: %s",
		askTitle: "Cancelar la suscripción", ask: "¿Dejar de enviar el informe «%[1]s» a %[2]s?", doneTitle: "Suscripción cancelada",
		done: "%[2]s ya no recibe el informe «%[1]s».", undo: "Volver a suscribirse", back: "%[2]s vuelve a recibir el informe «%[1]s».",
		invalidLink: "Este enlace ya no funciona. Puede que el informe se haya eliminado.",
	},
	"fr": {
		code: "fr", thousands: "\u202f", decimal: ",", percent: "%s\u202f%%",
		months:   [12]string{"janv.", "févr.", "mars", "avr.", "mai", "juin", "juil.", "août", "sept.", "oct.", "nov.", "déc."},
		weekdays: [12]string{"dim.", "lun.", "mar.", "mer.", "jeu.", "ven.", "sam."},
		date:     "%[2]d %[1]s", dateOfYear: "%[1]s %[2]d", weekday: "%s %s",
		higher: "%[1]s de plus que %[2]s", lower: "%[1]s de moins que %[2]s", same: "Autant que %s",
		before: map[string]string{"day": "la veille", "week": "la semaine précédente", "month": "le mois précédent", "": "la période précédente"},
		events: "Événements", users: "Utilisateurs", sessions: "Sessions", value: "Valeur", previous: "Avant", change: "Évolution",
		conversion: "Conversion", conversions: "Conversions", median: "Médiane", meanDuration: "Durée moyenne", bounceRate: "Taux de rebond",
		total: "Total", other: "Autres", notSet: "(non défini)", notSetTouch: "(aucun contact)", new: "Nouveaux", returning: "Récurrents",
		resurrecting: "Revenus", dormant: "Inactifs", periods: "Périodes", variant: "Variante", lift: "Effet", channel: "Canal",
		cohort: "Début", times: "Fois", averageOf: "Moyenne", everyEvent: "Tous les événements",
		converted: "des %s utilisateurs ont converti", open: "%s peuvent encore convertir.", moreRows: "et %s autres", moreCharts: "%s autres graphiques sont dans le tableau de bord.",
		noEvents: "Aucun événement sur cette période.", failed: "Ce graphique n’a pas pu être calculé.",
		isPrivate: "Cette liste montre des personnes\u00a0: elle n’est que dans le tableau de bord.", onlyThere: "Ce résultat n’est que dans le tableau de bord.",
		openDashboard: "Ouvrir le tableau de bord", zone: "Fuseau horaire\u00a0: %s.", because: "Vous recevez cet e-mail car quelqu’un vous a ajouté au rapport «\u00a0%s\u00a0».",
		unsubscribe: "Se désabonner", test: "Test\u00a0: %s",
		askTitle: "Se désabonner", ask: "Ne plus envoyer le rapport «\u00a0%[1]s\u00a0» à %[2]s\u00a0?", doneTitle: "Désabonnement effectué",
		done: "%[2]s ne reçoit plus le rapport «\u00a0%[1]s\u00a0».", undo: "Se réabonner", back: "%[2]s reçoit de nouveau le rapport «\u00a0%[1]s\u00a0».",
		invalidLink: "Ce lien ne fonctionne plus. Le rapport a peut-être été supprimé.",
	},
	"zh": {
		code: "zh", thousands: ",", decimal: ".", percent: "%s%%",
		months:   [12]string{"1月", "2月", "3月", "4月", "5月", "6月", "7月", "8月", "9月", "10月", "11月", "12月"},
		weekdays: [12]string{"周日", "周一", "周二", "周三", "周四", "周五", "周六"},
		date:     "%[1]s%[2]d日", dateOfYear: "%[2]d年%[1]s", weekday: "%[2]s %[1]s",
		higher: "比%[2]s多 %[1]s", lower: "比%[2]s少 %[1]s", same: "与%s相同",
		before: map[string]string{"day": "前一天", "week": "前一周", "month": "前一个月", "": "前一时段"},
		events: "事件", users: "用户", sessions: "会话", value: "值", previous: "之前", change: "变化",
		conversion: "转化率", conversions: "转化", median: "中位数", meanDuration: "平均时长", bounceRate: "跳出率",
		total: "总计", other: "其他", notSet: "（未设置）", notSetTouch: "（无触点）", new: "新用户", returning: "回访",
		resurrecting: "回流", dormant: "沉默", periods: "周期数", variant: "变体", lift: "提升", channel: "渠道",
		cohort: "开始", times: "次数", averageOf: "平均", everyEvent: "所有事件",
		converted: "（共 %s 位用户）完成转化", open: "还有 %s 位用户可能转化。", moreRows: "另有 %s 项", moreCharts: "仪表板上还有 %s 个图表。",
		noEvents: "此时段没有事件。", failed: "无法计算此图表。",
		isPrivate: "此列表包含个人信息，只能在仪表板中查看。", onlyThere: "此结果只能在仪表板中查看。",
		openDashboard: "打开仪表板", zone: "时区：%s。", because: "您收到此邮件，是因为有人将您加入了报告“%s”。",
		unsubscribe: "退订", test: "测试：%s",
		askTitle: "退订", ask: "不再向 %[2]s 发送报告“%[1]s”？", doneTitle: "已退订",
		done: "%[2]s 不再收到报告“%[1]s”。", undo: "重新订阅", back: "%[2]s 将再次收到报告“%[1]s”。",
		invalidLink: "此链接已失效。报告可能已被删除。",
	},
}

const none = "–" // shown where there is no value

// number writes a number with at most two decimals.
func (l *language) number(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return none
	}
	return l.decimals(v, 2)
}

func (l *language) decimals(v float64, limit int) string {
	text := strconv.FormatFloat(math.Abs(v), 'f', limit, 64)
	whole, fraction, _ := strings.Cut(text, ".")
	fraction = strings.TrimRight(fraction, "0")
	var out strings.Builder
	if v < 0 && strings.Trim(text, "0.") != "" {
		out.WriteString("−")
	}
	for i, digit := range whole {
		if i > 0 && (len(whole)-i)%3 == 0 {
			out.WriteString(l.thousands)
		}
		out.WriteRune(digit)
	}
	if fraction != "" {
		out.WriteString(l.decimal + fraction)
	}
	return out.String()
}

// more says that rows are left out.
func (l *language) more(rows int) string { return fmt.Sprintf(l.moreRows, l.count(rows)) }

func (l *language) count(n int) string { return l.number(float64(n)) }

// inSentence writes a label as a part of a sentence. German keeps the capitals of its nouns.
func (l *language) inSentence(label string) string {
	if l.code == "de" {
		return label
	}
	return strings.ToLower(label)
}

// optional writes a number that may be missing.
func (l *language) optional(v *float64) string {
	if v == nil {
		return none
	}
	return l.number(*v)
}

// share writes a ratio: 0.5 is 50%.
func (l *language) share(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return none
	}
	return fmt.Sprintf(l.percent, l.decimals(100*v, 1))
}

func (l *language) optionalShare(v *float64) string {
	if v == nil {
		return none
	}
	return l.share(*v)
}

func (l *language) signedShare(v *float64) string {
	if v != nil && *v > 0 {
		return "+" + l.share(*v)
	}
	return l.optionalShare(v)
}

// short writes a number for the axis of a chart.
func (l *language) short(v float64) string {
	for _, unit := range []struct {
		size   float64
		letter string
	}{{1e9, "B"}, {1e6, "M"}, {1e3, "K"}} {
		if math.Abs(v) >= max(unit.size, 10_000) {
			return l.decimals(v/unit.size, 1) + unit.letter
		}
	}
	if math.Abs(v) < 0.1 {
		return l.decimals(v, 5)
	}
	return l.number(v)
}

func (l *language) duration(seconds *float64) string {
	if seconds == nil {
		return none
	}
	length := time.Duration(*seconds * float64(time.Second)).Round(time.Second)
	switch {
	case length < time.Minute:
		return l.decimals(*seconds, 1) + " s"
	case length < time.Hour:
		return fmt.Sprintf("%d min %d s", length/time.Minute, length%time.Minute/time.Second)
	case length < 48*time.Hour:
		return fmt.Sprintf("%d h %d min", length/time.Hour, length%time.Hour/time.Minute)
	}
	return l.decimals(length.Hours()/24, 1) + " d"
}

func (l *language) day(t time.Time) string {
	return fmt.Sprintf(l.date, l.months[t.Month()-1], t.Day())
}

// axisDay writes a day in letters that the font of charts has.
func (l *language) axisDay(t time.Time) string {
	if l.code == "zh" {
		return t.Format("1/2")
	}
	return l.day(t)
}

func (l *language) dayOfYear(t time.Time) string {
	return fmt.Sprintf(l.dateOfYear, l.day(t), t.Year())
}

func (l *language) dayOfWeek(t time.Time) string {
	return fmt.Sprintf(l.weekday, l.weekdays[t.Weekday()], l.day(t))
}

// period writes the days of a time range, whose end does not belong to it.
func (l *language) period(from, to time.Time) string {
	last := to.Add(-time.Microsecond)
	switch {
	case from.Format(time.DateOnly) == last.Format(time.DateOnly):
		return fmt.Sprintf(l.dateOfYear, l.dayOfWeek(from), from.Year())
	case from.Year() != last.Year():
		return l.dayOfYear(from) + " – " + l.dayOfYear(last)
	}
	return l.day(from) + " – " + l.dayOfYear(last)
}
