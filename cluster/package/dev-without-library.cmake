# The component `dev` is complete by itself. Its Debian package gets the shared libraries from their own package.
file(GLOB_RECURSE staged ${CPACK_TEMPORARY_DIRECTORY}/dev/libfastpath*.so.*)
file(REMOVE ${staged})
