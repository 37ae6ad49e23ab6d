// SPDX-License-Identifier: Apache-2.0

/** A client for Strongroom, with failover and exactly-once writes. Start with {@link strongroom.Client}. */
package strongroom;
