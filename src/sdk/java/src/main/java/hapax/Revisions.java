package hapax;

import java.util.OptionalLong;

/**
 * The numbers of a record whose key names an entity.
 *
 * @param last that of the last grant; the record's state is that of this revision
 * @param current the highest that has succeeded
 * @param floor the highest that gave way to another and may have happened
 */
public record Revisions(long last, OptionalLong current, OptionalLong floor) {}
