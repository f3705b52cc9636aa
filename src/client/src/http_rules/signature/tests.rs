//! The signatures of Stripe, Standard Webhooks, Twilio and Adyen were made by their own Python libraries. That of GitHub is the
//! example of its documentation.

use super::*;

const SIGNED_AT_MS: u64 = 1_700_000_000_000;
const EVENT: &str = r#"{"id":"evt_1"}"#;
const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

const STRIPE: &str = "t=1700000000,v1=d78665dd9969ebb391ed9d7ddd8b2d9eac37368887676499fb876820ff17c6bc";
const STANDARD: &str = "v1,pQe/VeSB8vtzEci/+eRe/1Bt7AmG9+p/eBOUgOXR7lQ=";
const STANDARD_SECRET: &str = "whsec_c2VjcmV0IG9mIHRoZSB0ZXN0cw==";
const TWILIO_FORM: &str = "To=%2B15550100&Media=2&Body=a+%C3%A9&Media=1";
const ADYEN_ITEM: &str = r#"{"NotificationRequestItem": {"pspReference": "88", "merchantAccountCode": "Shop",
    "merchantReference": "o:1", "amount": {"value": 1000, "currency": "EUR"}, "eventCode": "CAPTURE", "success": "true",
    "additionalData": {"hmacSignature": "v1J2bK+X9mEqXM3UAZHdv5oQxGaTfJfCmpJ7DCccTJg="}}}"#;
const ADYEN_FORM: &str = "pspReference=88&merchantAccountCode=Shop&merchantReference=o%3A1&value=1000&currency=EUR&\
    eventCode=CAPTURE&success=true&additionalData.hmacSignature=v1J2bK%2BX9mEqXM3UAZHdv5oQxGaTfJfCmpJ7DCccTJg%3D";

#[derive(Clone, Debug)]
struct Delivery {
    sender: Webhook,
    secret: &'static str,
    target: &'static str,
    headers: Vec<(&'static str, String)>,
    body: String,
}

impl Delivery {
    fn new(sender: Webhook, secret: &'static str, headers: &[(&'static str, &str)], body: &str) -> Self {
        let headers = headers.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        Self { sender, secret, target: "/hook", headers, body: body.to_owned() }
    }

    fn stripe(signature: &str) -> Self {
        Self::new(Webhook::Stripe, "whsec_tests", &[("stripe-signature", signature)], EVENT)
    }

    fn standard(signature: &str) -> Self {
        let headers =
            [("webhook-id", "msg_1"), ("webhook-timestamp", "1700000000"), ("webhook-signature", signature)];
        Self::new(Webhook::Standard, STANDARD_SECRET, &headers, EVENT)
    }

    fn twilio(signature: &str) -> Self {
        let delivery =
            Self::new(Webhook::Twilio, "token", &[("x-twilio-signature", signature), FORM], TWILIO_FORM);
        Self { target: "/hook?b=1&a=2", ..delivery }
    }

    fn adyen(items: &[&str]) -> Self {
        Self::new(
            Webhook::Adyen,
            "00FF17AB",
            &[],
            &format!(r#"{{"notificationItems": [{}]}}"#, items.join(",")),
        )
    }

    fn is_signed_at(&self, now_ms: u64) -> bool {
        let request = http::Request::post(self.target).header("host", "shop.example");
        let request = self.headers.iter().fold(request, |it, (name, value)| it.header(*name, value));
        let (request, ()) = request.body(()).expect("a request").into_parts();
        Secret::new(self.sender, self.secret).expect("a secret").has_signed(
            &request,
            self.body.as_bytes(),
            now_ms,
        )
    }

    fn is_signed(&self) -> bool {
        self.is_signed_at(SIGNED_AT_MS)
    }
}

fn genuine() -> Vec<Delivery> {
    let github =
        [("x-hub-signature-256", "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17")];
    let shopify = [("x-shopify-hmac-sha256", "lUqiCKrIxYF65LO6RgB3YoQSkI3y4TGFpMxJR6wxke4=")];
    let svix = [("svix-id", "msg_1"), ("svix-timestamp", "1700000000"), ("svix-signature", STANDARD)];
    let twilio_json = Delivery {
        target: "/hook?bodySHA256=40993c639ffb5f13a0a2ef5c93c965f10b405f2b87a379272381da2dbc158dfa",
        ..Delivery::new(
            Webhook::Twilio,
            "token",
            &[("x-twilio-signature", "mIiXMKyKB5MSRagVkJrD7YWBmaA=")],
            EVENT,
        )
    };
    vec![
        Delivery::stripe(STRIPE),
        Delivery::new(Webhook::GitHub, "It's a Secret to Everybody\n", &github, "Hello, World!"),
        Delivery::new(Webhook::Shopify, "shpss_tests", &shopify, EVENT),
        Delivery::standard(STANDARD),
        Delivery::new(Webhook::Svix, STANDARD_SECRET, &svix, EVENT),
        Delivery::twilio("FuzzlBLh+/HraLPzXHgcOWd73YI="),
        // Signed with the port 443, and with SHA-256.
        Delivery::twilio("hnqoqd/Z4TDErumAzIpEEpSGxw8="),
        Delivery::twilio("uOESocz5cz3tpFMIGlp5VgjfbnE2pTWsoaHghk/KAA8="),
        twilio_json,
        Delivery::adyen(&[ADYEN_ITEM]),
        Delivery::new(Webhook::Adyen, "00ff17ab", &[FORM], ADYEN_FORM),
    ]
}

#[test]
fn a_delivery_is_signed_only_with_its_secret_its_body_and_each_of_its_headers_once() {
    for delivery in genuine() {
        assert!(delivery.is_signed(), "{delivery:?}");
        assert!(!Delivery { secret: "00FF17AC", ..delivery.clone() }.is_signed(), "{delivery:?}");
        let body = delivery.body.replace('1', "2").replace("World", "Moon");
        assert!(!Delivery { body, ..delivery.clone() }.is_signed(), "{delivery:?}");

        for (at, header) in delivery.headers.iter().enumerate().filter(|(_, it)| it.0 != FORM.0) {
            let mut changed = [delivery.clone(), delivery.clone(), delivery.clone()];
            changed[0].headers.remove(at);
            changed[1].headers.push(header.clone());
            changed[2].headers[at].1.clear();
            assert!(!changed.iter().any(Delivery::is_signed), "{header:?}");
        }
    }
}

#[test]
fn a_signed_time_holds_for_five_minutes() {
    for delivery in [Delivery::stripe(STRIPE), Delivery::standard(STANDARD)] {
        assert!(
            delivery.is_signed_at(SIGNED_AT_MS + 300_000) && delivery.is_signed_at(SIGNED_AT_MS - 300_000)
        );
        assert!(
            !delivery.is_signed_at(SIGNED_AT_MS + 301_000) && !delivery.is_signed_at(SIGNED_AT_MS - 301_000)
        );
    }
    assert!(!Delivery::stripe(&STRIPE.replace("t=1700000000", "t=1700000001")).is_signed());
}

#[test]
fn one_of_several_signatures_suffices_if_it_has_the_right_version() {
    assert!(Delivery::stripe(&STRIPE.replace(",v1=", ",v1=00,v0=11,v1=")).is_signed());
    assert!(!Delivery::stripe(&STRIPE.replace("v1=", "v0=")).is_signed());
    assert!(Delivery::standard(&format!("v1,AAAA v2,AAAA {STANDARD}")).is_signed());
    assert!(!Delivery::standard(&STANDARD.replace("v1,", "v2,")).is_signed());
}

#[test]
fn a_signature_vouches_for_nothing_that_it_does_not_cover() {
    let empty = Delivery::new(
        Webhook::Twilio,
        "token",
        &[("x-twilio-signature", "jffS0LQL4Z7Z8GY6U1GI4Q1uaZQ=")],
        "",
    );
    assert!(empty.is_signed());
    assert!(!Delivery { body: EVENT.to_owned(), ..empty.clone() }.is_signed());
    assert!(!Delivery { target: "/other", ..empty }.is_signed());

    assert!(!Delivery::adyen(&[ADYEN_ITEM, ADYEN_ITEM]).is_signed());
    assert!(
        !Delivery::new(Webhook::Adyen, "00FF17AB", &[FORM], &format!("{ADYEN_FORM}&value=9")).is_signed()
    );
}

#[test]
fn a_secret_that_is_empty_or_malformed_is_refused_and_none_is_shown() {
    for (sender, text) in [
        (Webhook::Stripe, " \n"),
        (Webhook::Svix, "whsec_"),
        (Webhook::Standard, "whsec_!"),
        (Webhook::Adyen, "0G"),
    ] {
        assert!(Secret::new(sender, text).is_err(), "{text}");
    }
    assert_eq!(format!("{:?}", Secret::new(Webhook::GitHub, "private").expect("a secret")), "Secret");
}
