import{Pt as e}from"./runtime-jjNVuPXG.js";var t=`# Questions to start from

Thirty questions that teams ask, each as one query. They run on the events of \`spoor demo\`; replace the names with yours. Run a query with
\`spoor query 'QUERY'\` or paste it into the dashboard. The [query language](../query-language.md) explains every word.

## Growth

\`\`\`spoor
# Daily, weekly and monthly active users
trend users rolling 1d as "DAU", users rolling 7d as "WAU", users rolling 30d of any as "MAU" every day

# New, returning and lost users
lifecycle any every week last 6w

# Where visitors come from
trend users of page_viewed by host(context.referrer)

# Sign-ups by campaign, compared with the two weeks before
trend users of signed_up by context.campaign last 14d compare
\`\`\`

## Activation

\`\`\`spoor
# From sign-up to the first purchase
funnel signed_up -> view_product -> add_to_cart -> purchase_completed within 7d

# New users who get started on the first day, by week
funnel signed_up -> add_to_cart within 1d every week

# What people do after they sign up
paths from signed_up depth 3 collapse

# Adoption of a feature
trend 100 * users of wishlist_added / users of any as "Wishlist, % of users" every week
\`\`\`

## Retention

\`\`\`spoor
# Do new users come back?
retention signed_up -> any every week for 4 first last 6w

# Day 1, day 7 and day 14 by device
retention signed_up -> any for 1, 7, 14 first by context.device

# Which features bring people back?
retention (wishlist_added or review_read or video_played) -> any every week for 4 by eventName

# Customers who are about to leave
users of purchase_completed at least 2 last 60d where user not in (users of any last 14d)
\`\`\`

## Revenue

\`\`\`spoor
# Revenue, orders and order value
trend sum(total) as "Revenue", count as "Orders", sum(total) / count of purchase_completed as "Order value" every week

# Customers who buy again
trend 100 * users of purchase_completed[user in (users of purchase_completed at least 2)] / users of purchase_completed as "Buy again, %"

# Lifetime value by month of the first purchase
retention purchase_completed -> purchase_completed every month for 12 first value total cumulative last 365d

# Campaigns that sell
attribution purchase_completed by context.campaign model linear value total
\`\`\`

## E-commerce

\`\`\`spoor
# Where people leave the checkout
funnel cart_viewed -> checkout_started -> shipping_selected -> payment_entered -> purchase_completed within 1d by context.device

# Best-selling products
trend sum(products[].quantity) as "Sold", sum(products[].price * products[].quantity) of purchase_completed as "Revenue" by products[].name

# Do people buy the product that they looked at, by price?
funnel view_product -> purchase_completed within 7d holding productId by bucket(price, 0, 25, 50, 100, 200)

# Orders per customer
histogram count per user of purchase_completed
\`\`\`

## Companies as customers

\`\`\`spoor
# Active accounts
trend users of any as "Accounts" every week counting user.groupId

# Accounts that went quiet
users of any at least 5 last 60d where user not in (users of any last 14d counting user.groupId) counting user.groupId

# Accounts that use the product more, or less
trend count of any by user.groupId last 14d compare where user.groupId exists limit 20

# Usage by plan
trend users, per_user of any by user.plan
\`\`\`

## Content

\`\`\`spoor
# Most read pages
trend users, count of page_viewed by context.page.path limit 10

# First pages of a visit, and how often they lead to a purchase
sessions goal purchase_completed by context.page.path limit 10

# What people look at before they sign up
paths of route(context.page.path) to signed_up depth 3 collapse
\`\`\`

## Mobile apps

\`\`\`spoor
# Versions in use
trend users of any by context.appVersion every week where context.os in ("iOS", "Android")

# Visits with an error, by version
sessions goal app_error by context.appVersion where context.os in ("iOS", "Android")

# Do notifications lead to purchases?
funnel notification_opened -> purchase_completed per session by context.os
\`\`\`

Something missing? For joins and window functions, such as products that are bought together, use [SQL](sql.md).
`,n=e(`script`),r=[n(897),n(1751),n(1754),n(1768),n(1800),n(1801),n(1802),n(1752),n(1803),n(1756),n(1607),n(1753),n(1774),n(1804),n(1805),n(1797),n(1760),n(1806),n(1764),n(1763),n(1758),n(1761),n(1762),n(1807),n(1765),n(1808),n(1755),n(1809),n(1810),n(1757),n(1811),n(1769),n(1770),n(1771),n(1812),n(1775),n(1776),n(1777)];function i(){let e=0;return[...t.matchAll(/^## .*\n+```spoor\n([^]*?)```/gm)].map(([,t])=>({group:r[e++],questions:[...t.matchAll(/^# .*\n(.*)/gm)].map(([,t])=>({name:r[e++],query:t}))}))}var a=i();export{a as t};