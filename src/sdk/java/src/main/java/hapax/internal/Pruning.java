package hapax.internal;

import hapax.Database;
import hapax.Key;
import hapax.Reply;
import java.sql.SQLException;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Deletes the rows of transactions whose flows have ended long ago (F13).
 *
 * <p>A row is reviewed twice. The first review that finds its flow ended cuts it loose, and the second comes a whole memory later.
 */
public final class Pruning {
    private static final Set<String> UNFINISHED = Set.of("claimed", "open", "in_doubt");

    /** {@code flow} is null once the row is cut loose. */
    private record Due(String stepKey, String flow, long keepMs) {}

    private Pruning() {}

    /** Returns how many rows it has deleted. */
    public static long run(Core core, Database database, long nowMs) throws SQLException {
        Transactions.refuseOpen();
        long deleted = 0;
        for (List<Due> due = due(database, nowMs); !due.isEmpty(); due = due(database, nowMs)) {
            // No transaction is open while the nodes are asked.
            List<Due> kept = due.stream().filter(row -> row.flow != null)
                    .map(row -> isUnfinished(core, row.flow) ? row : new Due(row.stepKey, null, row.keepMs)).toList();
            try (Database.Open transaction = database.begin()) {
                for (Due row : due) {
                    deleted += row.flow == null ? Sql.update(transaction.connection(), "delete", row.stepKey) : 0;
                }
                for (Due row : kept) {
                    Sql.update(transaction.connection(), "postpone", row.flow, nowMs + row.keepMs, row.stepKey);
                }
                transaction.commit();
            }
        }
        return deleted;
    }

    private static List<Due> due(Database database, long nowMs) throws SQLException {
        try (Database.Open transaction = database.begin()) {
            return Sql.query(transaction.connection(), "due", nowMs).stream()
                    .map(row -> new Due(row[0], row[1], Long.parseLong(row[2]))).toList();
        }
    }

    private static boolean isUnfinished(Core core, String json) {
        var flow = new Reply(Json.object(Json.parse(json)));
        var key = Key.of(Base64.getDecoder().decode(flow.text("key").orElseThrow()));
        var address = new Address(flow.text("tenant").orElse("default"), flow.text("operation").orElseThrow(), key, null);
        Reply found = core.send(address.call("get", Map.of()));
        if (found.is("forbidden") || found.is("invalid")) { // It may be another service's, and must not hold up the rows behind it.
            Log.warning("a row of " + address + " in hapax_steps is kept, since its flow cannot be read: " + found);
            return true;
        }

        String state = Replies.orThrow(found).text("state").orElseThrow();
        boolean isOwn = found.object("revisions").flatMap(it -> it.text("last")).equals(flow.text("revision"));
        boolean isErasedDoubt = state.equals("spent") && found.number("until_ms").isEmpty();
        return isOwn && (UNFINISHED.contains(state) || isErasedDoubt);
    }
}
