package hapax.servlet;

/** A sender of webhooks, which decides where the id of an event is. */
public enum Webhook {
    STRIPE("json:/id"), GITHUB("header:x-github-delivery"), SHOPIFY("header:x-shopify-webhook-id"), STANDARD("header:webhook-id"),
    ADYEN("json:/notificationItems"), TWILIO("header:i-twilio-idempotency-token"), SVIX("header:svix-id");

    /** The header or the part of the body in which a node finds the id. */
    final String keyFrom;

    Webhook(String keyFrom) {
        this.keyFrom = keyFrom;
    }
}
