strongroom_library(sr_target
    SOURCES credentials.c credentials_aws.c credentials_parse.c detached.c
        file_target.c http.c kinds.c stall_detector.c retry.c
        s3.c s3_list.c s3_object.c s3_put.c s3_request.c
        s3_xml.c target.c
    LINK sr_base PkgConfig::libcurl PkgConfig::expat PkgConfig::openssl)
