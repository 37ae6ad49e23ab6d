# SPDX-License-Identifier: Apache-2.0
# The common start of our Bash scripts, which source this file.
#
# `set -e` ends a script at the first command that fails, but prints nothing, and neither does SIGPIPE. A long
# step that prints nothing looks like a hang. So this file provides two rules:
#
# - A script that stops reports which command failed, and what to do next. Set $remedy to give better advice than
#   the default. To stop after an error message of your own, use `exit`, which adds nothing.
# - A step that runs through with_progress prints a line at least every 20 s.
#
# tests/lint/scripts checks that every script has the first rule.
# shellcheck shell=bash
set -Eeuo pipefail

remedy="fix the cause, and run it again"
progress_interval_s=20

has_broken_pipe=
is_output_closed() { [ -n "$has_broken_pipe" ] && ! (echo) 2>/dev/null; }

# explain_failure EXIT_CODE COMMAND PIPELINE_LENGTH: the ERR trap. COMMAND is the source text, so it has no value
# of a variable, which could be a secret. Of a pipeline, Bash reports only the last command.
explain_failure() {
    local what="\`${2%%$'\n'*}\`" outcome="exited with code $1"
    # The parent of a subshell decides whether its failure matters. After `set +e`, the script goes on.
    [[ $BASH_SUBSHELL -eq 0 && $- == *e* ]] || return 0
    # As in `deploy/quickstart status | head -1`: the reader has what it wanted, and nothing is wrong.
    ! is_output_closed || return 0
    [ "$1" -le 128 ] || outcome="was ended by SIG$(kill -l "$1" 2>/dev/null || echo "$1")"
    [ "$3" -le 1 ] || what="the pipeline that ends with $what"
    printf '%s: stopped at line %s of %s: %s %s; %s\n' "${0##*/}" "${BASH_LINENO[0]}" "${BASH_SOURCE[1]##*/}" \
        "$what" "$outcome" "$remedy" >&2
}
trap 'explain_failure "$?" "$BASH_COMMAND" "${#PIPESTATUS[@]}"' ERR

# With a handler, a write to a closed pipe or socket is an ordinary failure of that command. Ignoring the signal
# would do the same, but every program that the script starts would inherit that.
trap 'has_broken_pipe=yes' PIPE

# Runs the shell command $1 once per interval, until the standard input ends.
repeat_until_end_of_input() {
    local code
    while
        code=0
        read -r -t "$progress_interval_s" _ || code=$?
        [ "$code" -gt 128 ]
    do
        eval "$1" || true
    done
}

# with_progress REPORT COMMAND...: runs COMMAND in this shell. Meanwhile a background process runs the shell
# command REPORT once per interval. That process reads from a pipe that only this shell has open, so it ends with
# COMMAND, even if the script is killed.
with_progress() {
    local pipe
    # The process substitution returns at once, because a plain `wait` in COMMAND would wait for it. The reporter
    # must not keep the locks that our scripts have on the descriptors 8 and 9.
    exec {pipe}> >(repeat_until_end_of_input "$1" <&0 8>&- 9>&- &)
    "${@:2}" {pipe}>&-
    exec {pipe}>&-
}
