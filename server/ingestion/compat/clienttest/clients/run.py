"""Sends COUNT events named EVENT to the server at URL with the published client CLIENT.

    python run.py CLIENT URL EVENT COUNT
"""
import sys

client, url, event, count = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])
user, earlier = "user-" + event, "old-" + event
traits = {"plan": "pro", "seats": 3}
errors = []


def failed(error, *_):
    errors.append(error)


def posthog():
    from posthog import Posthog

    p = Posthog("phc_x", host=url, on_error=failed)
    p.set(distinct_id=user, properties=traits)
    for n in range(count):
        p.capture(event, distinct_id=user, properties={"n": n})
    p.alias(previous_id=earlier, distinct_id=user)
    p.shutdown()


def segment(client_class=None):
    if client_class is None:
        from segment.analytics.client import Client as client_class

    s = client_class("WK", host=url, on_error=failed)
    s.identify(user, traits)
    for n in range(count):
        s.track(user, event, {"n": n})
    s.alias(earlier, user)
    s.flush()
    s.shutdown()


def rudder():
    from rudderstack.analytics.client import Client

    segment(Client)


def mixpanel():
    from mixpanel import Consumer, Mixpanel

    m = Mixpanel("TOKEN", consumer=Consumer(events_url=url + "/track", people_url=url + "/engage", groups_url=url + "/groups"))
    m.people_set(user, traits)
    m.group_set("company", "acme", {"size": 7})
    for n in range(count):
        m.track(user, event, {"n": n})


def amplitude():
    from amplitude import Amplitude, BaseEvent, EventOptions, Identify

    a = Amplitude("KEY-KEY-KEY")
    a.configuration.server_url = url + "/2/httpapi"
    a.configuration.callback = lambda e, code, message: code == 200 or failed(message)
    changes = Identify()
    for name, value in traits.items():
        changes.set(name, value)
    a.identify(changes, EventOptions(user_id=user, device_id=earlier))
    for n in range(count):
        a.track(BaseEvent(event_type=event, user_id=user, event_properties={"n": n}))
    a.shutdown()


def snowplow():
    from snowplow_tracker import Emitter, SelfDescribing, SelfDescribingJson, Subject, Tracker

    protocol, _, address = url.partition("://")
    host, _, port = address.partition(":")
    emitter = Emitter(host, protocol=protocol, port=int(port), batch_size=50, on_failure=failed)
    subject = Subject().set_user_id(user)
    t = Tracker("ns", emitter, subject=subject, app_id="app")
    for n in range(count):
        t.track(SelfDescribing(SelfDescribingJson(f"iglu:com.acme/{event}/jsonschema/1-0-0", {"n": n})))
    t.flush()


globals()[client]()
print("errors:", errors) if errors else print("done")
