/**
 * The greatest `Hapax-Rank` that a client has seen of each cluster.
 *
 * Every request echoes them, so that a cluster that a restore has replaced refuses it.
 */
"use strict";

const RANK = /^([0-9a-f]{32})\.[0-9a-f]{16}$/;
const CLUSTERS_MAX = 8;

class Ranks {
  /** @type {Map<string, string>} */
  #byCluster = new Map();

  /** The header for a request. It is empty until an answer has had a rank. */
  header = "";

  /** Takes the header of an answer. @param {string} rank @returns {void} */
  note(rank) {
    const cluster = RANK.exec(rank)?.[1];
    if (!cluster) return;

    const known = this.#byCluster.get(cluster);
    if (known ? rank > known : this.#byCluster.size < CLUSTERS_MAX) {
      this.#byCluster.set(cluster, rank);
      this.header = [...this.#byCluster.values()].join(",");
    }
  }
}

module.exports = { Ranks };
