// SPDX-License-Identifier: Apache-2.0
package strongroom;

/** Whether a failed call took effect, considering all of its attempts. */
public enum Outcome {
    /** It had no effect, and will have none. */
    NOT_APPLIED,
    /** It may have taken effect, or still may. */
    UNKNOWN,
    /** It took effect once. */
    APPLIED
}
