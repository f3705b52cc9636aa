package hapax;

import hapax.internal.Replies;
import java.util.Optional;

/**
 * A record in a listing.
 *
 * @param details all members of the row, such as {@code label} and {@code release_reason}
 */
public record Row(String tenant, String operation, Key key, String state, long token, Reply details) {
    static Row of(Reply row) {
        return new Row(row.text("tenant").orElseThrow(), row.text("operation").orElseThrow(), Replies.key(row),
                row.text("state").orElseThrow(), Replies.token(row), row);
    }

    /** Empty for a plain key. */
    public Optional<Revisions> revisions() {
        return details.revisions();
    }
}
